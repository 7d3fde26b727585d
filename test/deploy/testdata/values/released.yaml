# This file sets every value of the first released chart. The metrics port is the default port of S3.
image: registry.example.org/foci:0.10.0
replicas: 5
cluster: prod
secret: my-keys
masterKeySecret: master
storage: 1Ti
storageClass: fast
port: 2025
metricsPort: 9000
domain: k8s.example.org
resources: {limits: {memory: 4Gi}}
settings: |
  [s3]
  listen = ":8000"
