---
# Checks gd2raft_mount_point before it is written to fstab. From a path with a space, systemd would make a mount that fails the next boot.
# Escaping it there is not enough, because mount.glusterfs passes the path through a shell.
- name: Check the path of the mount point
  ansible.builtin.assert:
    that: gd2raft_mount_point is regex(gd2raft_plain_path)
    fail_msg: >-
      The mount point '{{ gd2raft_mount_point }}' cannot be used in fstab and in units. Choose an absolute path that has only letters,
      digits and the characters / . _ - + , : = @ ~
    quiet: true
