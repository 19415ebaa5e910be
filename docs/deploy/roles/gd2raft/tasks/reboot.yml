---
- name: Reboot the machine
  ansible.builtin.reboot:
    reboot_timeout: "{{ gd2raft_reboot_timeout }}"
  when: gd2raft_service_manager == 'systemd'

# A container cannot reboot itself. Maintenance has stopped its bricks, so only the daemon is left to restart.
- name: Restart the daemon instead
  ansible.builtin.include_tasks: service_process.yml
  vars:
    gd2raft_wanted: restarted
  when: gd2raft_service_manager == 'process'
