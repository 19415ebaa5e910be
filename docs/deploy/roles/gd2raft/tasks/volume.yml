---
# Configures one volume.
# gd2raft_volume is the desired volume, gd2raft_present its REST form ({} if absent), and gd2raft_unset the differing option names and values.
- name: Check that no option value is a YAML boolean
  ansible.builtin.assert:
    that: gd2raft_volume.options | default({}) | dict2items | map(attribute='value') | select('boolean') | length == 0
    fail_msg: >-
      An option of the volume {{ gd2raft_volume.name }} is a YAML boolean. Write on, off, yes, no, true and false in quotes, so that
      GlusterFS receives them unchanged.
    quiet: true
  run_once: true

- name: Create the volume
  ansible.builtin.command: >-
    {{ gd2raft_gd2 }} volume create {{ gd2raft_volume.name }} {{ gd2raft_volume.kind | default('') }}
    {{ gd2raft_bricks | join(' ') }} {{ 'force' if gd2raft_volume.force | default(false) else '' }}
  delegate_to: "{{ gd2raft_asked }}"
  run_once: true
  when: gd2raft_present | length == 0
  changed_when: true
  vars:
    gd2raft_own_folder: ":{{ gd2raft_brick_folder }}/{{ gd2raft_volume.name }}"
    gd2raft_bricks: "{{ gd2raft_volume.bricks | default(gd2raft_names | product([gd2raft_own_folder]) | map('join')) }}"

- name: Set options of the volume
  ansible.builtin.command: "{{ gd2raft_gd2 }} volume set {{ gd2raft_volume.name }} {{ gd2raft_unset | map('quote') | join(' ') }}"
  delegate_to: "{{ gd2raft_asked }}"
  run_once: true
  when: gd2raft_unset | length > 0
  changed_when: true

- name: Start the volume
  ansible.builtin.command: "{{ gd2raft_gd2 }} volume start {{ gd2raft_volume.name }}"
  delegate_to: "{{ gd2raft_asked }}"
  run_once: true
  when: gd2raft_present.state | default('') != 'Started'
  changed_when: true
