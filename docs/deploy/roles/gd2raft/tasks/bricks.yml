---
# The file system is identified by its label, because disk names can change. A disk with other contents is left alone.
- name: Inspect the disk for bricks
  ansible.builtin.command: blkid --probe --output value --match-tag LABEL --match-tag TYPE --match-tag PTTYPE {{ gd2raft_brick_disk }}
  register: gd2raft_blkid
  changed_when: false
  failed_when: gd2raft_blkid.rc not in [0, 2]
  check_mode: false

- name: Check that the disk holds no other data
  ansible.builtin.assert:
    that: gd2raft_blkid.stdout_lines | sort in [[], ['gd2bricks', 'xfs']]
    fail_msg: "{{ gd2raft_brick_disk }} is not empty ({{ gd2raft_blkid.stdout_lines | join(', ') }}). Erase it with wipefs, or choose another disk."
    quiet: true

- name: Create a file system for bricks
  ansible.builtin.command: mkfs.xfs -q -L gd2bricks -i size=512 {{ gd2raft_brick_disk }}
  when: gd2raft_blkid.stdout | length == 0
  changed_when: true

- name: Create the mount point
  ansible.builtin.file:
    path: "{{ gd2raft_brick_folder }}"
    state: directory
    mode: "0755"

# systemd mounts it before the daemon starts (local-fs.target).
- name: Add the file system for bricks to fstab
  ansible.builtin.lineinfile:
    path: /etc/fstab
    regexp: ^LABEL=gd2bricks\s
    line: LABEL=gd2bricks {{ gd2raft_brick_folder }} xfs noatime,wsync 0 0

- name: Check whether the file system is mounted
  ansible.builtin.command: findmnt --noheadings {{ gd2raft_brick_folder }}
  register: gd2raft_findmnt
  changed_when: false
  failed_when: false
  check_mode: false

- name: Mount the file system for bricks
  ansible.builtin.command: mount {{ gd2raft_brick_folder }} # noqa: command-instead-of-module (ansible-core has no mount module)
  when: gd2raft_findmnt.rc != 0
  changed_when: true
