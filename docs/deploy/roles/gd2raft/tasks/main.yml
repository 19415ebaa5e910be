---
# Installs GlusterFS and the daemon on a peer, and configures and starts the daemon. pool.yml joins it to a pool.
- name: Install GlusterFS and the daemon
  ansible.builtin.include_tasks: install.yml

- name: Prepare the file system for bricks
  ansible.builtin.include_tasks: bricks.yml
  when: gd2raft_brick_disk | length > 0

- name: Configure the daemon
  ansible.builtin.include_tasks: configure.yml

- name: Run the daemon
  ansible.builtin.include_tasks: service_{{ gd2raft_service_manager }}.yml
  vars:
    gd2raft_wanted: started

# Restart now instead of at the end of the play, because the next tasks use the daemon.
- name: Restart the daemon if it has changed
  ansible.builtin.meta: flush_handlers
