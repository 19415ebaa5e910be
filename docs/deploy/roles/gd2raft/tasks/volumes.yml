---
# Creates, configures and starts the volumes in gd2raft_volumes. Run it after pool.yml in the same play. It never removes
# anything and never changes the bricks of an existing volume, because that would move data.
- name: List the existing volumes
  ansible.builtin.command: "{{ gd2raft_gd2 }} --json volume info"
  delegate_to: "{{ gd2raft_asked }}"
  run_once: true
  register: gd2raft_info
  changed_when: false
  check_mode: false
  when: gd2raft_pool_host | length > 0

- name: Configure the volumes
  ansible.builtin.include_tasks: volume.yml
  loop: "{{ gd2raft_volumes }}"
  loop_control:
    loop_var: gd2raft_volume
    label: "{{ gd2raft_volume.name }}"
  run_once: true
  when: gd2raft_info.stdout is defined
  vars:
    gd2raft_present: "{{ gd2raft_info.stdout | from_json | selectattr('name', 'equalto', gd2raft_volume.name) | first | default({}) }}"
    gd2raft_unset: >-
      {%- set unset = [] -%}
      {%- for key, value in (gd2raft_volume.options | default({})).items() -%}
      {%- if gd2raft_present.options[key] | default('') != value | string -%}{%- set _ = unset.extend([key, value | string]) -%}{%- endif -%}
      {%- endfor -%}
      {{ unset }}

- name: Admit the listed machines
  ansible.builtin.include_tasks: allow.yml
  vars:
    gd2raft_admitted: "{{ gd2raft_allowed_clients }}"
  run_once: true
  when: gd2raft_allowed_clients | length > 0

- name: Wait until the pool is healthy
  ansible.builtin.command: "{{ gd2raft_gd2 }} health --check"
  delegate_to: "{{ gd2raft_asked }}"
  run_once: true
  register: gd2raft_health
  changed_when: false
  until: gd2raft_health.rc == 0
  retries: 60
  delay: 1
  # The pool cannot be healthy while a peer is offline.
  when: ansible_play_hosts | length == ansible_play_hosts_all | length
