"""Health, events and metrics, as pure functions of the state and of what peers have observed.

Each subject of health, such as `bricks` or `volumes`, is a package. Its codes.py defines the codes,
and imports so little that any module can use them. Its checks.py lists a `HealthCheck` for each
function that finds problems. Its other modules hold the rules and the advice.

    conditions.py       The problems that peers store
    observations.py     The input of a check
    feature_checks.py   `HealthCheck`, and how one is run in isolation
    health_checks.py    Runs all checks
    report/             Relates the findings to each other, to planned work and to mutes
"""
