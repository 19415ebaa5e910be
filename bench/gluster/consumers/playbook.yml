# Every module of gluster.gluster but geo_rep. A second run of the same tag changes nothing.
- hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - tags: [build]
      block:
        - name: Peers
          gluster.gluster.gluster_peer: { state: present, nodes: [peer1, peer2, peer3] }
        - name: A volume with options and quota
          gluster.gluster.gluster_volume:
            state: present
            name: gv0
            replicas: 3
            bricks: /run/b/gv0
            cluster: [peer1, peer2, peer3]
            host: peer1
            options: { performance.cache-size: 64MB, network.ping-timeout: "20" }
            directory: /
            quota: 1.0GB
        - name: What waits to be healed
          gluster.gluster.gluster_heal_info: { name: gv0, status_filter: self-heal }
    - tags: [remove]
      block:
        - name: No volume
          gluster.gluster.gluster_volume: { state: absent, name: gv0, host: peer1 }
    - name: A peer less (a second time the module fails, with glusterd too)
      tags: [detach]
      gluster.gluster.gluster_peer: { state: absent, nodes: [peer3] }
