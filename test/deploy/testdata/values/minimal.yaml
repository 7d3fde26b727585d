replicas: 1
s3: {enabled: false}
console: {enabled: false}
antiAffinity: none
