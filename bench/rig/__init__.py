"""The lab that tests, benchmarks and the demo share: machines, daemons, pools and their clients.

docs/contributing.md lists its parts.
"""
