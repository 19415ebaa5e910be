"""The pool file of `gd2 spec`, `gd2 diff` and `gd2 apply`. This package performs no I/O.

core/pool_file.py defines what a section is. `document.py` combines the built-in sections with
those of features, `parsing.py` validates a file against their types, and `schema.py` publishes
those types. rest/v1/pool_file.py simulates the resulting actions.
"""
