"""One daemon on emulated disks. It runs only in the guest that test_e2e_smart.py starts.

It uses the real programs and no pytest, because every import is slow there.
"""

import contextlib
import json
import socket
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

GD2RAFT, GD2 = (Path(sys.executable).with_name(name) for name in ("gd2raft", "gd2"))
LOG = Path("/run/daemon.log")
WAIT_S = 600.0

# $FAILING1 has a partition with LVM, and $MEMBER2 forms a RAID 1 with $HEALTHY3 that also holds
# the state directory.
LAYOUT = """
addpart /dev/$FAILING1 1 2048 400000
export DM_DISABLE_UDEV=1 MDADM_NO_UDEV=1
echo 'devices { obtain_device_list_from_udev = 0 }
activation { udev_sync = 0 udev_rules = 0 monitoring = 0 }' > /etc/lvm/lvmlocal.conf
vgcreate group /dev/${FAILING1}p1
lvcreate --zero n --name brick --size 100M group

mdadm --create /dev/md0 --run --assume-clean --level 1 -n 2 /dev/$MEMBER2 /dev/$HEALTHY3

for pair in mapper/group-brick:lvm md0:raid sda:ata vda:virtual; do
  mkfs.ext4 -q /dev/${pair%:*}
  mount --mkdir /dev/${pair%:*} /mnt/${pair#*:}
done
mkdir /mnt/raid/state
mount --mkdir --bind /mnt/raid/state /var/lib/gd2raft
for private in /var/lib/glusterd /var/log /etc/gd2raft; do mount --mkdir -t tmpfs tmpfs $private; done
"""


def sh(script: str) -> str:
    done = subprocess.run(["sh", "-exc", script], capture_output=True, text=True)
    print(f"{time.monotonic():.0f} s: {script[-100:].strip()}")
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def gd2(words: str) -> str:
    return sh(f"{GD2} --mode=script --timeout 120 {words}")


def is_ready() -> bool:
    """The daemon accepts connections long before it has loaded everything that answers them."""
    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", 24007), 60) as probe:
        probe.sendall(b"GET /ping HTTP/1.0\r\n\r\n")
        return b" 200 " in probe.recv(100)
    return False


def failing_disks() -> dict[str, Any]:
    findings = json.loads(gd2("--json health"))["findings"]
    assert "TASK_FAILING" not in [each["code"] for each in findings], findings
    return {each["about"]["name"]: each for each in findings if each["code"] == "DISK_FAILING"}


def main() -> None:
    assert "QEMU" in Path("/sys/class/dmi/id/sys_vendor").read_text(), "this needs its guest"
    serials = Path("/sys/block").glob("nvme*/device/serial")
    names = {file.read_text().strip(): file.parts[3] for file in serials}
    sh("".join(f"{serial}={name}\n" for serial, name in names.items()) + LAYOUT)
    with LOG.open("wb") as log:
        daemon = subprocess.Popen([GD2RAFT, "--logfile", "-"], stdout=log, stderr=log)
    deadline = time.monotonic() + WAIT_S
    while not is_ready():
        assert daemon.poll() is None and time.monotonic() < deadline, "the daemon does not answer"
        time.sleep(2)
    bricks = " ".join(f"guest:/mnt/{each}/brick" for each in ("lvm", "raid", "ata", "virtual"))
    deadline = time.monotonic() + WAIT_S
    gd2(f"volume create data replica 4 {bricks} force")

    while str(found := failing_disks()).count("of volume data") < 2:
        assert time.monotonic() < deadline, found
        time.sleep(10)
    print(gd2("health"))
    failing, member = (found.pop(f"guest:/dev/{names[each]}") for each in ("FAILING1", "MEMBER2"))
    assert not found, "the healthy NVMe, ATA and virtual disks raise nothing"
    assert "serial number FAILING1" in failing["what"] and "reliability" in failing["what"]
    assert failing["what"].endswith("It holds brick guest:/mnt/lvm/brick of volume data")
    assert "gd2 volume replace-brick data guest:/mnt/lvm/brick " in failing["do"]
    assert "guest:/mnt/raid/brick" in member["what"] and "RAID /dev/md0" in member["do"]
    print(gd2("peer disks"))
    (peer,) = json.loads(gd2("--json peer disks"))
    assert {each["serial"]: each["state"] for each in peer["disks"]} == {
        "FAILING1": "failing",
        "MEMBER2": "failing",
        "HEALTHY3": "good",
        "ATA4": "good",
        "": "unknown",
    }

    gd2("volume delete data")
    (left,) = failing_disks().values()
    assert left["what"].endswith("It holds the state directory")


if __name__ == "__main__":
    try:
        main()
    finally:
        print(LOG.read_text()[-6000:] if LOG.exists() else "")
