---
# gd2raft_wanted is started, restarted or stopped. Bricks keep running when the daemon stops (KillMode=process).
- name: Start, restart or stop the service
  ansible.builtin.systemd_service:
    name: gd2raft
    state: "{{ gd2raft_wanted }}"
    enabled: "{{ gd2raft_wanted != 'stopped' }}"
    daemon_reload: true
  register: gd2raft_brought
  throttle: "{{ 1 if gd2raft_wanted == 'restarted' else 0 }}" # Keeps the quorum, because each restart waits until the daemon is ready.
  when: not ansible_check_mode or gd2raft_installed.content is defined
