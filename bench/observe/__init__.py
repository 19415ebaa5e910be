"""`bench observe`: what dashboards and Prometheus scrapes cost an idle pool."""
