"""Keeps glusterd's files up to date for the scripts and monitors that read them.

    keeper.py        decides when and where the files are written
    pid_files.py     the pid files of bricks and services, below /run/gluster
    volume_files.py  each volume's `info`, brick files and volfiles, below /var/lib/glusterd/vols
    service_files.py the volfiles of quotad, bitd and the scrubber
    peer_file.py     glusterd.info
    logs.py          the logs and cmd_history.log, below /var/log/glusterfs
    removal.py       the command that removes them when gd2raft is uninstalled

The files are a projection of the state and are never read back. Nearly all of them are symbolic
links into the daemon's own directories. That distinguishes them from the files of a real glusterd,
which ignores links among its volumes and whose files `gd2 takeover undo` needs unchanged.
"""
