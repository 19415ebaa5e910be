---
- name: Create the configuration directory
  ansible.builtin.file:
    path: "{{ gd2raft_configuration }}"
    state: directory
    mode: "0750"

- name: Write the join secret
  ansible.builtin.copy:
    content: "{{ gd2raft_join_secret }}\n"
    dest: "{{ gd2raft_joined_file }}"
    mode: "0600"
  no_log: true
  when: gd2raft_join_secret | length > 0

- name: Write the configuration
  ansible.builtin.template:
    src: gd2raft.toml.j2
    dest: "{{ gd2raft_configuration }}/gd2raft.toml"
    mode: "0640"
  notify: Restart gd2raft
