---
# Sets up a pool, its volumes and its clients. The variables are listed in roles/gd2raft/defaults/main.yml.
# You can run it repeatedly. It changes only what differs from the inventory.
- name: Set up the peers
  hosts: gd2raft_peers
  gather_facts: false
  become: true
  roles:
    - role: gd2raft

- name: Set up the pool and its volumes
  hosts: gd2raft_peers
  gather_facts: false
  become: true
  tasks:
    - name: Form the pool
      ansible.builtin.include_role:
        name: gd2raft
        tasks_from: pool

    - name: Create volumes
      ansible.builtin.include_role:
        name: gd2raft
        tasks_from: volumes

- name: Configure the clients
  hosts: gd2raft_clients
  gather_facts: false
  become: true
  tasks:
    - name: Mount volumes
      ansible.builtin.include_role:
        name: gd2raft
        tasks_from: client
