#!/busybox sh
# The first process of a QEMU guest (see qemu.py). It builds a writable root over the host's files,
# runs the command from the exchange directory there, and leaves the output and exit status next to it.
set -eu
/busybox mkdir -p /bin /proc /host /changes /new
/busybox --install -s /bin
export PATH=/bin
mount -t proc proc /proc
for module in /*.ko*; do insmod "$module" || true; done

mount -t 9p -o ro,trans=virtio,version=9p2000.L,msize=512000,cache=loose root /host
mount -t tmpfs tmpfs /changes
mkdir /changes/upper /changes/work
mount -t overlay -o lowerdir=/host,upperdir=/changes/upper,workdir=/changes/work overlay /new
cd /new
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t devtmpfs devtmpfs dev
mount -t tmpfs tmpfs run
mkdir -p dev/shm run/lock run/exchange
mount -t 9p -o trans=virtio,version=9p2000.L exchange run/exchange
ln -s /proc/self/fd dev/fd
hostname guest
ip link set lo up
ip address add 192.0.2.1/32 dev lo

exec switch_root /new /bin/sh -c '
  printf "127.0.0.1 localhost\n192.0.2.1 guest\n" > /etc/hosts
  PATH=/usr/sbin:/usr/bin:/sbin:/bin
  sh /run/exchange/command < /dev/null >> /run/exchange/output 2>&1
  echo $? > /run/exchange/status
  echo o > /proc/sysrq-trigger
  exec sleep 60'
