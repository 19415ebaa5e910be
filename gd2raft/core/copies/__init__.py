"""The rules by which bricks are compared. gluster/scan reads the bricks, and nothing here does I/O.

`entries` describes what a brick holds. `verdicts` judges the copies within one set, `contents`
votes on their data, and `distribution` judges how a name is spread over the sets.
"""
