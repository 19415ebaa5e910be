---
galaxy_info:
  role_name: gd2raft
  namespace: gd2raft
  author: The gd2raft project
  description: Sets up a GlusterFS pool that gd2raft manages, with its volumes and clients
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [bookworm]
    - name: EL
      versions: ["9"]
  galaxy_tags: [glusterfs, storage]
dependencies: []
