---
# Divides the hosts of this play into the steps of a rolling reboot or upgrade. Run it on all of them in one play.
# It puts them in order into the group gd2raft_in_turn, and sets the facts gd2raft_step_sizes and gd2raft_step_zone.
- name: Read the status of the pool
  ansible.builtin.command: "{{ gd2raft_gd2 }} --json cluster status"
  register: gd2raft_own_status
  changed_when: false
  failed_when: false  # A peer whose daemon is down gets a step of its own, and that step decides.
  check_mode: false

- name: Remember the id of this peer
  ansible.builtin.set_fact:
    gd2raft_peer_id: "{{ gd2raft_this_peer if gd2raft_own_status.rc == 0 else '' }}"

- name: List the zones of the peers
  ansible.builtin.command: "{{ gd2raft_gd2 }} --json peer list"
  register: gd2raft_zoned_peers
  run_once: true
  changed_when: false
  check_mode: false
  when:
    - gd2raft_by_zone | bool
    - gd2raft_own_status.rc == 0

- name: Check which zones the pool can spare
  ansible.builtin.command:
    argv: "{{ [gd2raft_gd2, '--json', 'peer', 'ok-to-stop'] + gd2raft_check_arguments + ['zone', '--', item] }}"
  loop: "{{ gd2raft_whole_zones | list }}"
  register: gd2raft_zone_verdicts
  run_once: true
  changed_when: false
  failed_when: false
  check_mode: false

- name: Divide the peers into steps
  ansible.builtin.set_fact:
    gd2raft_steps: "{{ gd2raft_planned_steps }}"
  run_once: true

- name: Remember the sizes of the steps and the zone of this peer's step
  ansible.builtin.set_fact:
    gd2raft_step_sizes: "{{ gd2raft_steps | map(attribute='hosts') | map('length') | list }}"
    gd2raft_step_zone: "{{ (gd2raft_steps | selectattr('hosts', 'contains', inventory_hostname) | first).zone }}"

- name: Put the peers in order
  ansible.builtin.add_host:
    name: "{{ item }}"
    groups: gd2raft_in_turn
  loop: "{{ gd2raft_steps | map(attribute='hosts') | flatten }}"
  changed_when: false
  check_mode: false
