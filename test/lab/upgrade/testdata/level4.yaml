policies:
  home:
    document: |
      {"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": "s3:GetObject", "Resource": ["arn:aws:s3:::album/*", "arn:aws:s3:::files/*"]},
        {"Effect": "Deny", "Action": ["s3:GetObject", "s3:GetObjectVersion"], "Resource": "arn:aws:s3:::album/private"}]}
users:
  ann: {secret: {file: secret}, policies: [home], limit: {requests_per_second: 5000}}
  bob: {secret: {file: secret}, rights: "album=r", disabled: true}
  logger: {secret: {file: secret}, rights: "logs=w,album=r"}
destinations:
  offsite: {kind: s3, address: "STORE", region: us-east-1, secret: {file: offsite}}
buckets:
  logs:
    lifecycle: [{id: old, expire_days: 30}]
  album:
    erasure: 2+1
    erasure_min_size: 16KiB
    limit: {bytes_per_second: 100MiB}
    website: {index: index.html}
    logging: {target_bucket: logs, target_prefix: album/, user: logger}
backups:
  daily: {repository: "dest://offsite/backups/daily", keep: {last: 10}}
