"""The health checks, grouped by subject. Each module defines its codes beside its `find`.

A module-level `Code` is in the catalog as soon as it is defined (`findings.catalog`).
"""
