---
# Adds gd2raft_admitted to the pool's list of clients, through the first peer that answers. It never removes an entry.
- name: List the pool's clients
  ansible.builtin.command: "{{ gd2raft_gd2 }} --json client list"
  delegate_to: "{{ item }}"
  loop: "{{ groups[gd2raft_group][:3] }}"
  register: gd2raft_client_lists
  changed_when: false
  failed_when: false
  ignore_unreachable: true
  check_mode: false

- name: Admit the clients
  ansible.builtin.command:
    argv: "{{ [gd2raft_gd2, 'client', 'allow'] + gd2raft_lacking }}"
  delegate_to: "{{ gd2raft_answer.item | default(inventory_hostname) }}"
  throttle: 1
  changed_when: true
  when:
    - gd2raft_answer.stdout is defined
    - "'*' not in gd2raft_allowed"
    - gd2raft_lacking | length > 0
  vars:
    gd2raft_answer: "{{ gd2raft_client_lists.results | selectattr('rc', 'defined') | selectattr('rc', '==', 0) | first | default({}) }}"
    gd2raft_allowed: "{{ (gd2raft_answer.stdout | from_json).allowed }}"
    gd2raft_lacking: "{{ gd2raft_admitted | unique | reject('in', gd2raft_allowed) | list }}"
