"""The pure core: it makes decisions and performs no I/O.

No module in this package imports asyncio, sockets, files, clocks, random or logging.
"""
