# The image that deploy/Containerfile builds, in your registry.
image: foci:latest

# Number of nodes in the layout. The node names must match the pod names: foci-0, foci-1, …
replicas: 3

# Name of the cluster in the layout.
cluster: foci

# Name of the secret with layout.json, cluster.key and metrics.token. NOTES.txt shows how to create it.
secret: foci

# Name of a secret with master.key, which enables encryption at rest. The pods mount the secret outside
# their data volumes, and follow its changes. Empty means that the nodes have no master key.
masterKeySecret: ""

# Size and storage class of each node's volume.
storage: 100Gi
storageClass: ""

port: 1025
metricsPort: 9100

# DNS domain of the Kubernetes cluster, used in the pods' host names.
domain: cluster.local

resources: {}

# Extra lines for foci.toml. Run "foci help serve" for all settings.
settings: ""
