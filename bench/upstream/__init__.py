"""`bench upstream`: runs GlusterFS's own regression tests against gd2raft.

    run.py          the command line, the order of the tests, reruns and the comparison
    suites.py       decides which tests run, and in which suite each one counts
    summary.py      counts and prints the results
    attempt.py      runs one test and reads its output
    sandbox.py      builds the disposable machine in which a test runs
    as_glusterd.py  starts gd2raft there, and gives a new pool consents and clients
    tests.txt       the tests of the general suite
    known.toml      the tests that are expected to fail, with the reasons

The tests kill processes by name and empty system directories. Never run one outside the sandbox.
"""
