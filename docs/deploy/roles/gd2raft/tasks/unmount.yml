---
- name: List the mounted volumes
  ansible.builtin.command: findmnt --noheadings --output TARGET --types fuse.glusterfs
  register: gd2raft_mounted
  changed_when: false
  failed_when: gd2raft_mounted.rc not in [0, 1]
  check_mode: false

- name: Unmount volumes
  ansible.builtin.command: umount {{ item.path }}
  loop: "{{ gd2raft_mounts | selectattr('path', 'in', gd2raft_mounted.stdout_lines) }}"
  loop_control:
    label: "{{ item.path }}"
  changed_when: true

- name: Remove the mounts from fstab
  ansible.builtin.lineinfile:
    path: /etc/fstab
    regexp: ^\S+\s+{{ item.path | regex_escape }}\s+glusterfs\s
    state: absent
  loop: "{{ gd2raft_mounts }}"
  loop_control:
    label: "{{ item.path }}"
