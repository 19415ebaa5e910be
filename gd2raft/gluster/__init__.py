"""Reconciles GlusterFS on this peer with the replicated state: bricks, services, volfiles and jobs."""
