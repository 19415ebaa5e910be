---
# Undoes mount.yml for gd2raft_mount. It accepts any path, so that it can remove a line that an earlier role wrote to fstab.
- name: Look for the unit that retries the mount
  ansible.builtin.stat:
    path: /etc/systemd/system/{{ gd2raft_mount_unit }}
  register: gd2raft_unit

- name: Stop retrying the mount
  ansible.builtin.systemd_service:
    name: "{{ gd2raft_mount_unit }}"
    state: stopped
    enabled: false
  when: gd2raft_unit.stat.exists

- name: Unmount the volume
  ansible.builtin.command: umount {{ gd2raft_mount.path | quote }}
  changed_when: true
  when: gd2raft_mount.path in gd2raft_mounted.stdout_lines

- name: Remove the mount from fstab
  ansible.builtin.lineinfile:
    path: /etc/fstab
    regexp: ^\S+\s+{{ gd2raft_mount.path | regex_escape }}\s+glusterfs\s
    state: absent
  register: gd2raft_fstab

- name: Allow writes to the mount point again
  ansible.builtin.command: chattr -i {{ gd2raft_mount.path | quote }}/
  changed_when: true
  failed_when: false
  when: gd2raft_fstab is changed or gd2raft_unit.stat.exists

- name: Remove the unit that retries the mount
  when: gd2raft_unit.stat.exists
  block:
    - name: Delete the unit's file
      ansible.builtin.file:
        path: "{{ gd2raft_unit.stat.path }}"
        state: absent

    - name: Reload systemd
      ansible.builtin.systemd_service:
        daemon_reload: true
