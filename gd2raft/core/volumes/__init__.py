"""Rules about volumes: options, availability, healing, jobs."""
