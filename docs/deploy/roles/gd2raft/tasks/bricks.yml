---
- name: Check the mount point for bricks
  ansible.builtin.import_tasks: mount_point.yml
  vars:
    gd2raft_mount_point: "{{ gd2raft_brick_folder }}"

# The file system is identified by its label, because disk names can change. Once it exists, gd2raft_brick_disk is left alone.
- name: Look for the file system for bricks
  ansible.builtin.command: blkid --cache-file /dev/null --match-token LABEL=gd2bricks --output value --match-tag UUID
  register: gd2raft_labelled
  changed_when: false
  failed_when: gd2raft_labelled.rc not in [0, 2]
  check_mode: false

# Snapshots and the paths of a multipath disk repeat one UUID.
- name: Check that the label is unique
  ansible.builtin.assert:
    that: gd2raft_labelled.stdout_lines | unique | length <= 1
    fail_msg: >-
      Several file systems have the label gd2bricks, so the next boot could mount the wrong one. Find the one without bricks with
      `lsblk --fs`, and rename it with `xfs_admin -L unused DEVICE`.
    quiet: true

- name: Check whether the file system is mounted
  ansible.builtin.command: findmnt --noheadings {{ gd2raft_brick_folder }}
  register: gd2raft_findmnt
  changed_when: false
  failed_when: false
  check_mode: false

- name: Format the disk for bricks
  ansible.builtin.include_tasks: format.yml
  when: gd2raft_labelled.stdout | length == 0

- name: Create the mount point
  ansible.builtin.file:
    path: "{{ gd2raft_brick_folder }}"
    state: directory
    mode: "0755"

# The peer boots even without the disk. systemd mounts it before the daemon starts, and unmounts it after the bricks have stopped.
- name: Add the file system for bricks to fstab
  ansible.builtin.lineinfile:
    path: /etc/fstab
    regexp: ^LABEL=gd2bricks\s
    line: LABEL=gd2bricks {{ gd2raft_brick_folder }} xfs noatime,wsync,nofail,x-systemd.before=gd2raft-shutdown.service 0 0

- name: Mount the file system for bricks
  ansible.builtin.command: mount {{ gd2raft_brick_folder }} # noqa: command-instead-of-module (ansible-core has no mount module)
  when: gd2raft_findmnt.rc != 0
  changed_when: true
