"""The programs that run in or beside gsyncd, under the system's Python.

They use only the standard library and import each other by relative names, because they run as the
package `programs` without the rest of gd2raft. They must work with Python 3.9, which RHEL 9 has.
"""
