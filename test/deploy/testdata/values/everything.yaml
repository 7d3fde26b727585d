image: registry.example.org/foci:0.10.0
imagePullPolicy: IfNotPresent
imagePullSecrets: [{name: registry}]
replicas: 6
zones: [zone-a, zone-b, zone-c]
cluster: prod
secret: ""
masterKeySecret: master
placement: automatic
disks: 3
diskLimit: 1.5TiB
storage: 2Ti
storageClass: fast
s3:
  tlsSecret: s3-internal
  domain: s3.example.org
  websiteHosts: {www.example.com: docs}
  trustedProxies: [10.0.0.0/8]
  service: {type: LoadBalancer, annotations: {example.org/internal: "true"}}
  ingress: {enabled: true, host: s3.example.org, className: nginx, tlsSecret: s3-public, annotations: {example.org/body-size: "0"}}
console:
  trustedProxies: [10.0.0.0/8]
  service: {type: NodePort}
  ingress: {enabled: true, host: console.example.org, tlsSecret: console-public}
rootUser: {secret: root, accessKeyKey: user, secretKeyKey: password}
users:
  - {name: app, rights: "photos=rw,music=r", secret: app}
  - {name: nobody, rights: "", secret: others, secretKeyKey: nobody}
buckets:
  - {name: photos, versioning: true, quota: 500GiB}
  - {name: records, objectLock: true, compress: off}
compress: on
serviceMonitor: {enabled: true, interval: 1m, labels: {release: prometheus}}
antiAffinity: hard
nodeSelector: {storage: "yes"}
tolerations: [{key: storage, operator: Exists, effect: NoSchedule}]
podAnnotations: {example.org/team: storage}
podLabels: {tier: data}
drainSeconds: 2000000
holdSeconds: 1500000
resources: {requests: {cpu: 1, memory: 2Gi}}
settings: |
  log = "debug"
  [scrub]
  rate = "20MiB"
