# A cluster outside Kubernetes, with static volumes and two classes.
driverName: archive.csi.example.com
imagePullSecrets: [{name: registry}]
foci:
  remotes: ["10.0.0.17:1025", "srv:_foci._tcp.example.com"]
  cluster: prod
  secret: foci-authority
  separateAuthority: true
staticFileSystems: [home, "2026"]
fsGroupPolicy: None
storageClasses:
  - name: foci-fast
    default: true
    mountOptions: [noexec, cache_size=1GiB]
  - name: foci-archive
    reclaimPolicy: Retain
    parameters: {groups: "1,2,3,4,5,6", erasure: 4+2, rootUID: 1000650000, rootMode: "0770"}
kubeletDir: /var/lib/k0s/kubelet
controller:
  nodeSelector: {node-role.kubernetes.io/control-plane: ""}
  tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
mounter:
  resources: {requests: {memory: 512Mi}}
