---
# Replaces the files in gd2raft_home. A running daemon is restarted afterwards.
- name: Create a directory for the bundle
  ansible.builtin.file:
    path: "{{ gd2raft_unpacked }}"
    state: directory
    mode: "0755"

- name: Unpack the bundle
  ansible.builtin.unarchive:
    src: "{{ gd2raft_home }}.tar"
    dest: "{{ gd2raft_unpacked }}"
    remote_src: true
    extra_opts: [--strip-components=1]
  when: not ansible_check_mode

- name: Run the bundle's install script
  ansible.builtin.command: "{{ gd2raft_unpacked }}/install"
  # The script fails for a pool below feature level 11, and for extensions that must be reinstalled first.
  # The play then stops without a restart, and the next run repeats these tasks.
  changed_when: true

- name: Record which bundle is installed
  ansible.builtin.copy:
    content: "{{ gd2raft_copied.checksum }}"
    dest: "{{ gd2raft_marker }}"
    mode: "0644"
  notify: Restart gd2raft
  when: not ansible_check_mode
