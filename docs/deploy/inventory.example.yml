---
# An example with three peers and a client. Copy and edit it, then run: ansible-playbook -i inventory.yml docs/deploy/site.yml
all:
  vars:
    gd2raft_brick_disk: /dev/sdb
    gd2raft_volumes:
      - name: data
        kind: replica 3
        options:
          network.ping-timeout: 20
    gd2raft_mounts:
      - volume: data
        path: /mnt/data

gd2raft_peers:
  hosts:
    peer1:
    peer2:
    peer3:

gd2raft_clients:
  hosts:
    client:
