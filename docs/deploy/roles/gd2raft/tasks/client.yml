---
# Mounts volumes on a client, now and at every boot. The first peer is the volfile server, and the others are its backups.
- name: Install the GlusterFS client
  ansible.builtin.import_tasks: packages.yml
  vars:
    gd2raft_wanted_packages: "{{ gd2raft_client_packages }}"

- name: List the mounted volumes
  ansible.builtin.command: findmnt --noheadings --output TARGET --types fuse.glusterfs
  register: gd2raft_mounted
  changed_when: false
  failed_when: gd2raft_mounted.rc not in [0, 1]
  check_mode: false

- name: Add the mounts to fstab
  ansible.builtin.lineinfile:
    path: /etc/fstab
    regexp: ^\S+\s+{{ item.path | regex_escape }}\s
    line: >-
      {{ gd2raft_names | first }}:/{{ item.volume }} {{ item.path }} glusterfs
      {{ ['defaults,_netdev,backup-volfile-servers=' ~ (gd2raft_names[1:] | join(':')), item.options | default('')] | select | join(',') }} 0 0
  loop: "{{ gd2raft_mounts }}"
  loop_control:
    label: "{{ item.path }}"

- name: Mount volumes that are not mounted
  ansible.builtin.include_tasks: mount.yml
  loop: "{{ gd2raft_mounts | rejectattr('path', 'in', gd2raft_mounted.stdout_lines) }}"
  loop_control:
    loop_var: gd2raft_mount
    label: "{{ gd2raft_mount.path }}"
