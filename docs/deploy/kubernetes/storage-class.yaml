# Claims of this class are directories in the volume gv0. Make one class for each volume.
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: gd2raft
provisioner: csi.gd2raft
allowVolumeExpansion: true
parameters:
  volume: gv0
  # group: read-mostly  # An option group, which applies to the whole volume.
  csi.storage.k8s.io/provisioner-secret-name: gd2raft-csi
  csi.storage.k8s.io/provisioner-secret-namespace: gd2raft
  csi.storage.k8s.io/controller-expand-secret-name: gd2raft-csi
  csi.storage.k8s.io/controller-expand-secret-namespace: gd2raft
