#!/bin/sh
# The first process of a guest (see guest.py). It starts on the host's read-only root, builds a
# writable one, runs $EXCHANGE/command there, and leaves the output and exit status next to it.
set -eu
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
modules=/usr/lib/uml/modules
root=/run/root

mount -t proc proc /proc
mount -t tmpfs tmpfs /run
mkdir -p $root /run/changes /run/lib
ln -s $modules /run/lib/modules
modprobe -d /run -a overlay dm-thin-pool dm-snapshot loop fuse ipv6 veth bridge

mount -t ext4 -o noinit_itable /dev/ubda /run/changes
mkdir -p /run/changes/upper /run/changes/work
mount -t overlay -o lowerdir=/,upperdir=/run/changes/upper,workdir=/run/changes/work overlay $root
cd $root
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t devtmpfs devtmpfs dev
mount -t tmpfs tmpfs run
mkdir -p dev/shm run/lock run/exchange run/host usr/lib/modules
mount -t tmpfs tmpfs dev/shm
mount --bind $modules usr/lib/modules
# The newer interface for mounting would take the directory for the name of an option.
LIBMOUNT_FORCE_MOUNT2=always mount -t hostfs -o "$EXCHANGE" hostfs run/exchange
ln -s /proc/self/fd dev/fd
pivot_root . run/host
cd /

echo guest > /proc/sys/kernel/hostname
echo '127.0.0.1 localhost guest' > /etc/hosts
ip link set lo up
# LVM must not wait for udev. It must also keep its priority, or it starves daemons of the one CPU.
cat > /etc/lvm/lvmlocal.conf << 'END'
devices { obtain_device_list_from_udev = 0 types = ["ubd", 16] }
activation { udev_sync = 0 udev_rules = 0 monitoring = 0 process_priority = 0 }
END

status=0
sh /run/exchange/command < /dev/null >> /run/exchange/output 2>&1 || status=$?
echo $status > /run/exchange/status
echo o > /proc/sysrq-trigger
exec sleep 60
