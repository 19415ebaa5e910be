"""`bench upstream`: runs GlusterFS's own regression tests, unmodified, against gd2raft.

    run.py       the command line, the order of the tests, reruns and the summary
    attempt.py   runs one test and reads its output
    sandbox.py   builds the disposable machine in which a test runs
    tests.txt    the tests that make up the published figure
    known.toml   the tests that are expected to fail, with the reasons

The tests kill processes by name and empty system directories. Never run one outside the sandbox.
"""
