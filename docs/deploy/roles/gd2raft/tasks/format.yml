---
# Formats gd2raft_brick_disk, unless that would destroy or hide any data.
- name: Look for the disk for bricks
  ansible.builtin.stat:
    path: "{{ gd2raft_brick_disk }}"
    follow: true
    get_checksum: false
    get_mime: false
    get_attributes: false
  register: gd2raft_disk

- name: Inspect the disk for bricks
  ansible.builtin.command: blkid --probe --output value --match-tag LABEL --match-tag TYPE --match-tag PTTYPE {{ gd2raft_brick_disk }}
  register: gd2raft_blkid
  changed_when: false
  failed_when: gd2raft_blkid.rc not in [0, 2]
  check_mode: false

- name: Look for files that the new file system would hide
  ansible.builtin.command: find -H {{ gd2raft_brick_folder }} ! -type d -print -quit
  register: gd2raft_hidden
  changed_when: false
  failed_when: false
  check_mode: false

- name: Check that the disk exists
  ansible.builtin.assert:
    that: gd2raft_disk.stat.exists
    fail_msg: "{{ gd2raft_brick_disk }} does not exist, and no disk has the label gd2bricks. Attach the disk, or correct gd2raft_brick_disk."
    quiet: true

- name: Check that the disk holds no other data
  ansible.builtin.assert:
    that: gd2raft_blkid.stdout | length == 0
    fail_msg: >-
      {{ gd2raft_brick_disk }} is not empty ({{ gd2raft_blkid.stdout_lines | join(', ') }}). Disk names can change at boot, so look at
      `lsblk --fs`, and set gd2raft_brick_disk to an empty disk.
    quiet: true

- name: Check that the mount point is unused
  ansible.builtin.assert:
    that: gd2raft_findmnt.rc != 0 and gd2raft_hidden.stdout | length == 0
    fail_msg: >-
      {{ gd2raft_brick_folder }} already holds files or a file system, which {{ gd2raft_brick_disk }} would hide. Unset gd2raft_brick_disk to
      keep using them, or choose another gd2raft_brick_folder. If a failed disk is still mounted there, unmount it.
    quiet: true

- name: Create a file system for bricks
  ansible.builtin.command: mkfs.xfs -q -L gd2bricks -i size=512 {{ gd2raft_brick_disk }}
  changed_when: true
