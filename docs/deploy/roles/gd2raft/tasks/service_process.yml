---
# Runs the daemon without systemd, for containers and tests. Nothing restarts the daemon after a crash or a reboot.
# The daemon is recognized by its name, because an upgrade replaces its executable.
# gd2raft_wanted is started, restarted or stopped.
- name: Stop the process
  ansible.builtin.command: >-
    start-stop-daemon --stop --oknodo --retry TERM/60 --remove-pidfile --pidfile {{ gd2raft_pid_file }} --name gd2raft
  register: gd2raft_stopped
  changed_when: "'No ' not in gd2raft_stopped.stdout"
  when: gd2raft_wanted in ['stopped', 'restarted']

- name: Start the process
  ansible.builtin.command: >-
    start-stop-daemon --start --oknodo --background --make-pidfile --pidfile {{ gd2raft_pid_file }} --name gd2raft
    --output /dev/null --startas {{ gd2raft_home }}/bin/gd2raft -- --config {{ gd2raft_configuration }}/gd2raft.toml
  register: gd2raft_brought
  changed_when: "'already running' not in gd2raft_brought.stdout"
  when: gd2raft_wanted in ['started', 'restarted']
