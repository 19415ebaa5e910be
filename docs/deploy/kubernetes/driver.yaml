# The cluster's part of the CSI driver. The driver itself is gd2raft-csi.service on each node.
# See docs/operate/kubernetes.md.
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: csi.gd2raft
spec:
  attachRequired: false
  fsGroupPolicy: File
---
apiVersion: v1
kind: Namespace
metadata:
  name: gd2raft
  labels:
    # The other levels forbid the hostPath volume with the driver's socket.
    pod-security.kubernetes.io/enforce: privileged
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: gd2raft-csi
  namespace: gd2raft
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gd2raft-csi
rules:
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, update]
  - apiGroups: [""]
    resources: [persistentvolumeclaims/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses, volumeattributesclasses]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: gd2raft-csi
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: gd2raft-csi}
subjects:
  - {kind: ServiceAccount, name: gd2raft-csi, namespace: gd2raft}
---
# The sidecars can read only the Secrets of their own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: gd2raft-csi
  namespace: gd2raft
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: gd2raft-csi
  namespace: gd2raft
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: gd2raft-csi}
subjects:
  - {kind: ServiceAccount, name: gd2raft-csi, namespace: gd2raft}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gd2raft-csi
  namespace: gd2raft
spec:
  replicas: 1
  selector:
    matchLabels: {app: gd2raft-csi}
  template:
    metadata:
      labels: {app: gd2raft-csi}
    spec:
      serviceAccountName: gd2raft-csi
      # Add a label of your own if only some nodes run the driver.
      nodeSelector: {kubernetes.io/os: linux}
      securityContext:
        runAsUser: 0  # Only root can open the socket.
      containers:
        - name: provisioner
          image: registry.k8s.io/sig-storage/csi-provisioner:v6.4.1
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=120s
            - --worker-threads=4  # Each call starts a GlusterFS client.
          securityContext: &confined
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: resizer
          image: registry.k8s.io/sig-storage/csi-resizer:v2.3.1
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=120s
            - --handle-volume-inuse-error=false
          securityContext: *confined
          volumeMounts:
            - {name: socket, mountPath: /csi}
      volumes:
        - name: socket
          # This path must be in the driver's --kubelet-dir.
          hostPath: {path: /var/lib/kubelet/plugins/csi.gd2raft, type: Directory}
