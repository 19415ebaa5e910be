#!/bin/sh
# Makes the directory $1 immutable, so that not even root can write there while the volume is not mounted.
# The role runs this in a private mount namespace, where unmounting the volume affects no other process.
set -eu
if findmnt --types fuse.glusterfs --mountpoint "$1" > /dev/null; then
    umount --lazy --no-mtab "$1"
fi
flags=$(lsattr -d "$1/")
case ${flags%% *} in
    *i*) ;;
    *) chattr +i "$1/"; echo changed ;;
esac
if [ -n "$(ls -A "$1/")" ]; then
    echo "The local directory is not empty, and its contents stay writable." >&2
    exit 1
fi
