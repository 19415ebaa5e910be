---
# Installs the daemon without starting it.
- name: Copy the bundle
  ansible.builtin.copy:
    src: "{{ gd2raft_bundle }}"
    dest: "{{ gd2raft_home }}.tar"
    mode: "0644"
  register: gd2raft_copied

- name: Check which bundle is installed
  ansible.builtin.slurp:
    src: "{{ gd2raft_marker }}"
  register: gd2raft_installed
  failed_when: false

- name: Install the bundle
  ansible.builtin.include_tasks: bundle.yml
  when: gd2raft_copied.checksum | default('not copied in check mode') != (gd2raft_installed.content | default('') | b64decode)
