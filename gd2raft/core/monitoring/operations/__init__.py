"""The health of the pool's own work: jobs, transactions, webhooks and health itself."""
