# docs/manual/containers.md explains the chart. After you change this file, run: go test ./test/helmvalues -update

# The image that deploy/Containerfile builds, in your registry. It must be of the same release as the chart.
image: foci:latest
# Pull policy of the image. Empty selects the default of Kubernetes.
imagePullPolicy: ""
# Secrets with the credentials for your registry.
imagePullSecrets: []

# Number of pods. Each pod runs one node. New pods add themselves to the cluster, and surplus pods move their data to
# the others before they stop. With 0, all pods stop and keep their data.
replicas: 3

# Placement of a new cluster: automatic or manual. Empty means automatic, unless you set groups. A Helm
# upgrade never switches a running cluster; use "foci layout placement" for that.
placement: ""

# Number of groups. Each group stores one replica of all data. With 0, a new cluster has three replicas, or one for each
# zone. Change that number later with "foci layout replicas".
groups: 0

# Zones of the Kubernetes cluster, such as [eu-1a, eu-1b, eu-1c]. If the list is not empty, its length replaces the
# number of groups, and the pods may read the Kubernetes nodes. With manual placement, each zone is a group, so never
# reorder the list. Without the list, a pod knows its zone only if Kubernetes copies the zone label to the pod.
zones: []
# Label that holds the zone of a Kubernetes node.
zoneLabel: topology.kubernetes.io/zone

# Name of the cluster in the layout.
cluster: foci

# Name of a Secret with your own layout.json, cluster.key and metrics.token from "foci init". Create the Secret before
# you install the chart. Name the nodes after the pods, and give them addresses such as
# foci-0.foci.NAMESPACE.svc.cluster.local:1025. The Secret "foci" is used only if it exists, so set "" if it belongs to
# another release. Any other name must exist. Without such a Secret, the pods create a new cluster. In both cases, the
# pods keep the keys in the Secret RELEASE-keys.
secret: foci

# Name of a secret with master.key, with which a new cluster encrypts all buckets. The pods mount the secret outside
# their data volumes, and follow its changes. Empty means that the nodes have no master key.
masterKeySecret: ""

# Number of volumes of each pod. Before you change this value in an installed release, read "Change the volumes" in
# docs/manual/containers.md.
disks: 1
# Size of each volume.
storage: 100Gi
# Storage class of the volumes. Empty selects the default class.
storageClass: ""

# How much of each volume a pod may use, such as 500GiB, if the volumes share their file systems with other data. Empty
# means the whole file system. A limit needs automatic placement, and must be at least 200MB. A pod applies the limit
# only when the value changes, or after it has lost its first volume.
diskLimit: ""

# An extra volume in each pod for the indexes of its disks, usually on an SSD. Before you add or remove this volume in
# an installed release, read "Change the volumes" in docs/manual/containers.md.
index:
  # Size of the index volume. Empty means no volume.
  storage: ""
  # Storage class of the index volume.
  storageClass: ""
  # true keeps the volume, but copies the indexes back to their disks.
  drain: false

# Port for the other nodes and for Foci's own clients.
port: 1025
# Port for the metrics and the health checks. Scrapers need metrics.token from the Secret RELEASE-keys.
metricsPort: 9100

s3:
  # true, false or auto. With auto, the pods serve S3 if they have created the cluster, or if you set
  # tlsSecret, an Ingress or another type of Service.
  enabled: auto
  # Port of S3.
  port: 9000
  # Name of a kubernetes.io/tls Secret with which the pods serve HTTPS. The pods load a renewed certificate within a
  # minute of its arrival. An Ingress in front of such pods needs the controller's annotation for HTTPS backends.
  tlsSecret: ""
  # true, false or auto. With false, the pods serve HTTPS with certificates that they issue. With auto, S3 is plain
  # HTTP for a ClusterIP Service. Any other Service gets HTTPS, unless it already served plain HTTP before release 0.10.0.
  plainHTTP: auto
  # Further host names and IP addresses for the certificates that the pods issue, such as those of a load balancer.
  names: []
  # Domain for virtual-hosted requests, such as s3.example.org for photos.s3.example.org.
  domain: ""
  # Domain for static websites, such as sites.example.net for docs.sites.example.net. It must not overlap the names of S3 and the console.
  websiteDomain: ""
  # Further host names of websites, each with its bucket, such as {www.example.com: docs}.
  websiteHosts: {}
  # Address in share links. The default is that of the Ingress.
  publicURL: ""
  # Addresses or networks of the ingress controller.
  trustedProxies: []
  service:
    # Type of the Service for S3.
    type: ClusterIP
    # Annotations of that Service.
    annotations: {}
  ingress:
    # true creates an Ingress for S3.
    enabled: false
    # Host name of the Ingress.
    host: ""
    # Class of the Ingress.
    className: ""
    # Annotations of the Ingress.
    annotations: {}
    # Name of a kubernetes.io/tls Secret with which the Ingress serves HTTPS.
    tlsSecret: ""

# The console's Ingress needs trustedProxies or tlsSecret.
console:
  # true, false or auto, as for S3.
  enabled: auto
  # Port of the console.
  port: 9001
  # Name of a kubernetes.io/tls Secret with which the pods serve HTTPS. Without it, a console with a NodePort or
  # LoadBalancer Service has a self-signed certificate.
  tlsSecret: ""
  # Address that people open. The default is that of the Ingress.
  publicURL: ""
  # Addresses or networks of the ingress controller.
  trustedProxies: []
  service:
    # Type of the Service for the console.
    type: ClusterIP
    # Annotations of that Service.
    annotations: {}
  ingress:
    # true creates an Ingress for the console.
    enabled: false
    # Host name of the Ingress.
    host: ""
    # Class of the Ingress.
    className: ""
    # Annotations of the Ingress.
    annotations: {}
    # Name of a kubernetes.io/tls Secret with which the Ingress serves HTTPS.
    tlsSecret: ""

# A user who has all rights. Without such a user, a new cluster gets the user admin, whose key pair is in the Secret
# RELEASE-keys.
rootUser:
  # Name of the Secret with the user's key pair.
  secret: ""
  # Entry of that Secret with the access key.
  accessKeyKey: accessKey
  # Entry of that Secret with the secret key.
  secretKeyKey: secretKey

# Users to create. A user's name is the access key, and the secret key comes from a Secret:
#   - {name: app, rights: "photos=rw", secret: app-s3, secretKeyKey: secretKey}
# A changed secret replaces the user's secrets within a minute of its arrival in a pod. An existing user keeps its
# secret and rights until you change its declaration, and a user that an administrator has removed stays removed. If you
# drop a user that the pods have created, they disable it. If that user returns with another secret, it stays disabled
# until you run "foci user enable".
users: []

# Buckets to create:
#   - {name: photos, versioning: true, objectLock: false, quota: 500GiB}
# A bucket's "replicas" or "erasure" chooses its redundancy. A changed value converts the bucket, unless that lowers the
# redundancy. In a bucket with an erasure code, "erasureMinSize: 16KiB" stores objects over 16 KiB as shards (default:
# 256KiB, or 16KiB with a wide code). A bucket's "compress" takes the same values as the default below. A bucket that an
# administrator has removed stays removed.
buckets: []

# Default compression of new buckets and file systems: on, off or all. With "all", encrypted writes are compressed
# too, and their lengths reveal something about their content. Empty leaves the cluster's default as it is.
compress: ""

serviceMonitor:
  # true creates a ServiceMonitor for the Prometheus Operator.
  enabled: false
  # Time between two scrapes.
  interval: 30s
  # Labels of the ServiceMonitor.
  labels: {}

# soft prefers a separate machine for each pod, hard requires one, and none has no rule.
antiAffinity: soft
# Labels that a Kubernetes node must have to run the pods.
nodeSelector: {}
# Tolerations of the pods.
tolerations: []
# Priority class of the pods.
priorityClassName: ""
# Extra annotations of the pods.
podAnnotations: {}
# Extra labels of the pods.
podLabels: {}

# Longest time for which a surplus pod keeps running to move its data, in seconds.
drainSeconds: 86400

# A pod that is asked to stop keeps serving while the cluster cannot spare it, for at most this many seconds. With 0,
# the pod does not wait. It also does not wait if all pods stop together, if even a healthy cluster cannot spare it, if
# its disks are being refilled, or if the quorum has been lost for 30 s. If drainSeconds is less than holdSeconds + 30,
# the chart raises it to that sum.
holdSeconds: 600

# DNS domain of the Kubernetes cluster, used in the pods' host names.
domain: cluster.local

# Resources of each pod. If this value is empty, each pod requests 250m of CPU and 512Mi of memory, and has no limits.
# A node sizes its buffers by its memory limit, or else by its request. More memory allows more concurrent transfers.
resources: {}

# Extra lines for foci.toml. Run "foci help settings" for all settings.
settings: ""
