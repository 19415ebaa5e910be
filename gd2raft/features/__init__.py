"""The features that ship with gd2raft, one package each.

The daemon lists this directory and loads `FEATURE` from each package's `manifest` module, so no
other code names a feature. docs/porting-guide.md describes the interface.
"""
