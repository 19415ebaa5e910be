---
# Installs a new bundle on one peer or one zone at a time, and stops if the pool gets a new problem. Bricks and mounts keep running.
- name: Plan the upgrade
  hosts: gd2raft_peers
  gather_facts: false
  become: true
  tasks:
    - name: Divide the peers into steps
      ansible.builtin.import_role:
        name: gd2raft
        tasks_from: plan_steps
      vars:
        gd2raft_keep_bricks: true

    - name: Record the problems that the pool already has
      ansible.builtin.command: "{{ gd2raft_gd2 }} --json health"
      register: gd2raft_old_health
      run_once: true
      changed_when: false
      failed_when: false
      check_mode: false

- name: Upgrade peers
  hosts: gd2raft_in_turn
  gather_facts: false
  become: true
  serial: "{{ hostvars[groups['gd2raft_in_turn'][0]].gd2raft_step_sizes | default(1) }}"
  any_errors_fatal: true
  max_fail_percentage: 0  # Do not begin the next step after any failure.
  tasks:
    - name: Check the health of the pool
      ansible.builtin.command: "{{ gd2raft_gd2 }} --json health"
      register: gd2raft_health
      run_once: true
      changed_when: false
      failed_when: false
      check_mode: false

    - name: Refuse to continue after an error or a new warning
      ansible.builtin.assert:
        that: gd2raft_health.rc == 0 and gd2raft_upgrade_obstacles | length == 0
        fail_msg: >-
          The pool is not healthy, so {{ inventory_hostname }} and the remaining peers were not upgraded.
          {{ gd2raft_upgrade_obstacles[:20] | join("; ") if gd2raft_health.rc == 0 else gd2raft_health.stderr }}
        quiet: true
      run_once: true

    - name: Read the feature level of the pool
      ansible.builtin.command: "{{ gd2raft_gd2 }} --json cluster status"
      register: upgrade_status
      changed_when: false
      check_mode: false

    - name: Check which bundle is installed
      ansible.builtin.slurp:
        src: "{{ gd2raft_marker }}"
      register: upgrade_installed
      failed_when: false

    - name: Compute the checksum of the new bundle
      ansible.builtin.stat:
        path: "{{ gd2raft_bundle }}"
      register: upgrade_bundle
      delegate_to: localhost
      become: false

    # The installation refuses a pool below feature level 11, and must not leave its peer in maintenance.
    - name: Decide whether this peer needs maintenance
      ansible.builtin.set_fact:
        upgrade_needs_maintenance: >-
          {{ upgrade_bundle.stat.exists and upgrade_bundle.stat.checksum != (upgrade_installed.content | default('') | b64decode)
             and (upgrade_status.stdout | from_json).get('upgrade', {}).get('feature-level', 1) >= 11 }}

    - name: Decide whether this step uses maintenance
      ansible.builtin.set_fact:
        upgrade_in_maintenance: "{{ ansible_play_batch | map('extract', hostvars, 'upgrade_needs_maintenance') | select | list | length > 0 }}"

    - name: Hand over the duties of this peer's daemon
      ansible.builtin.include_role:
        name: gd2raft
        tasks_from: maintenance_enter
      vars:
        gd2raft_keep_bricks: true
      when: upgrade_in_maintenance

    - name: Upgrade this peer
      ansible.builtin.import_role:
        name: gd2raft

    - name: Return this peer to service
      ansible.builtin.include_role:
        name: gd2raft
        tasks_from: maintenance_exit
      when: upgrade_in_maintenance

    - name: Wait until the pool has no new problem
      ansible.builtin.command: "{{ gd2raft_gd2 }} --json health"
      register: gd2raft_health
      run_once: true
      changed_when: false
      check_mode: false
      until: gd2raft_health.rc == 0 and gd2raft_upgrade_obstacles | length == 0
      retries: 120
      delay: 1
