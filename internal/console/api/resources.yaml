# This file describes the properties of the resources in the OpenAPI document. A key lists the schemas that share the
# properties below it. A value is a description, or a map of JSON Schema keywords that includes a description.
# Package declare appends the syntax of sizes and durations.

Alert Backup Bucket Destination Mirror Policy PrefixQuota Provider Role User UserGroup:
  version: A hash of the settings and of the times at which the secrets were stored. It is also the ETag.
  warnings: The warnings about a change. Only the response to that change has them.
AlertUpdate BackupUpdate BucketUpdate DestinationUpdate KeyUpdate MirrorUpdate PolicyUpdate PrefixQuotaUpdate ProviderUpdate RoleUpdate UserGroupUpdate UserUpdate:
  version: The version that the resource must have. Otherwise the request fails with 412.
AlertPage BackupPage BucketPage DestinationPage KeyPage MirrorPage PolicyPage PrefixQuotaPage ProviderPage RolePage UsagePage UserGroupPage UserPage:
  items: The items of this page, sorted by name.
  next: The value of the parameter after for the next page. The last page omits it.

Policy PolicyCreate PolicyUpdate:
  name: The name of the identity policy. It cannot change.
  document: The JSON text of the policy.
Attachment:
  name: The name of the identity policy to attach.

PrefixQuota PrefixQuotaCreate PrefixQuotaUpdate:
  name: The prefix of the bucket names, such as "acme-". It cannot change.
  max_retention: The longest retention of object lock that a user without the admin right can set, or "0" for no limit. A new quota gets "1y".
PrefixQuota PrefixQuotaCreate PrefixQuotaUpdate PrefixUsage:
  bytes: The limit on the objects, old versions and unfinished uploads of all buckets with the prefix, or 0 for no limit.
  objects: The limit on the number of objects and versions of those buckets, or 0 for no limit.
  buckets: The limit on the number of buckets and file systems with the prefix, or 0 for no limit.

User UserCreate UserUpdate:
  name: The name of the user, which is also the user's access key. It cannot change.
  rights: The user's rights, such as "docs=rw,logs=r". A new user has no rights by default.
  policies: The names of the user's identity policies.
  user_groups: The names of the user groups whose policies the user gets.
  disabled: Whether the user's requests are refused.
  limit: The user's rate limit.
User:
  secret: The generated secret key. Only the response to the request that generated it contains it.
UserCreate:
  secret: The secret key. If it is omitted, the API generates a secret and returns it once.
UserUpdate:
  secret: A new secret key. Replacing the secret needs accept_risks.
Limit:
  requests_per_second: The requests per second that each gateway allows, or 0 for no limit.
  bytes_per_second: The bytes per second that each gateway allows, or 0 for no limit.

UserGroup UserGroupCreate UserGroupUpdate:
  name: The name of the user group. It cannot change. The members name it in their user_groups.
  policies: The names of the identity policies that the members get.
  disabled: Whether the Allow statements of the policies are suspended. Their Deny statements always apply.

Key KeyCreate KeyUpdate:
  name: The name of the key among the keys of its user.
Key KeyUpdate:
  disabled: Whether the requests of the key and of its sessions are refused. Enabling a key needs accept_risks.
Key KeyCreate:
  rights: Rights that narrow the user's rights, such as "docs=r". Without them, the key has the user's rights.
  policies: The names of identity policies. If there are any, the key may do only what they allow.
Key:
  version: The version of the key, which is also the ETag. It changes if the key is disabled, enabled or created again.
  access_key: The access key for S3 clients.
  secret: The generated secret key. Only the response to the request that generated it contains it.
  created: When the key was created.
  expires: When the key expires. It is absent if the key does not expire.
  expired: Whether the key has expired.
  last_used: When the key was last used. It is absent if no use has been recorded.
KeyCreate:
  access_key: An access key that no user and no other key has. By default, Foci makes one from the names of the user and the key.
  expires: A lifetime such as "90d", or a future time in RFC 3339 format. By default, the key does not expire.
  secret: The secret key. If it is omitted, the API generates a secret and returns it once.

Role RoleCreate RoleUpdate:
  name: The name of the role. It cannot change.
  rights: The role's rights, such as "docs=rw,logs=r".
  policies: The names of the role's identity policies.
  users: The users who may assume the role with their own secret keys.
  max_duration: The longest session, from 15 minutes to 90 days. The default is 12 hours.
  max_key_duration: The longest lifetime of the named keys of people who log in through OpenID. Zero selects max_duration.
  limit: The role's rate limit.

Provider ProviderCreate ProviderUpdate:
  name: The name of the OpenID provider. It cannot change.
  issuer: The issuer's URL, which must equal the claim iss of a token.
  client_id: The client ID for logins to the console. It is also an accepted audience.
  audiences: The accepted audiences besides client_id.
  scopes: The scopes that a login requests besides openid. The default is profile and email.
  user_info: Whether a login adds the claims of the UserInfo endpoint to the claims of the ID token.
  name_claim: The claim that names a person. The default is email, then preferred_username, then sub.
  policy_claims: The claims that identity policies can use as variables.
  internal_url: The address at which the nodes reach the issuer's host. Browsers and tokens keep using issuer.
  jwks: A URL that replaces the address of the signing keys in the discovery document.
  allow_hosts: Further origins that the discovery document may name, such as "https://keys.example.com".
  allow_http: Whether addresses without TLS on other machines are permitted.
  ca: Certificates in PEM format. If they are set, only these authorities are trusted for TLS.
  rules: The rules that give roles to tokens.
  blocked: The subjects and names that get no role.
ProviderCreate ProviderUpdate:
  client_secret: The client secret for logins to the console, or "none" to remove it.
  bearer_token: The token with which the nodes fetch the discovery document and the signing keys, or "none" to remove it.
Rule:
  role: The role that a matching token gets.
  claims: Conditions of the form CLAIM=VALUE. A token must meet all of them.

Destination DestinationCreate DestinationUpdate:
  name: The name of the destination. It cannot change.
  kind:
    description: The kind of the outside system. It cannot change.
    enum: [s3, foci, webhook, nats]
  address: >-
    The URL of an S3 store or a webhook, or the comma-separated addresses of Foci nodes or NATS servers.
    The path and the query of a webhook's URL are secret, so responses show "/..." in their place. A request with
    such an address keeps the stored URL.
  region: The region of an S3 store. If it is empty, Foci asks the store.
  addressing:
    description: How a request to an S3 store names its bucket. The empty string selects the style that the provider needs.
    enum: ["", path, virtual]
  subject: The NATS subject to which events are published.
  cluster_name: The expected name of a Foci cluster.
  listed_only: Whether connections go only to the listed nodes of a Foci cluster.
  ca: Certificates in PEM format. If they are set, only these authorities are trusted for TLS.
  allow_users: The users who may use the destination although they are not administrators.
  allow_buckets: The buckets that may use the destination, regardless of who configures them.
DestinationCreate DestinationUpdate:
  secret: >-
    For s3, the access key and the secret key on two lines. For foci, a client credential. For webhook, the signing key,
    which is required. For nats, a token, a user and a password on two lines, or the text of a credentials file.
    The value "none" removes an optional secret.

Bucket BucketCreate BucketUpdate:
  name: The name of the bucket. It cannot change.
  export: The file system directory that this read-only bucket shows. An export cannot change.
  groups: The numbers of the groups that store the bucket.
  replicas: A fixed number of replicas, or 0 for the default. It excludes groups and an erasure code.
  erasure: An erasure code such as "4+2", or "off" for replication.
  erasure_min_size: The size above which objects are stored as shards, from 16KiB to 256KiB.
  accept_low_redundancy: Whether foci doctor accepts that the bucket depends on one node. A change of groups resets it.
  history: How much replaced content is kept of each object. If it is absent, the nodes' setting applies.
  versioning:
    description: The state of versioning. A bucket cannot return to off.
    enum: ["off", enabled, suspended]
  object_lock: Whether object lock is on. It needs versioning, and cannot be turned off again.
  default_retention: The retention of new versions, such as "governance:30d" or "compliance:1y", or "none". It needs object_lock.
  encryption: The name of the master key that encrypts new objects by default, such as "default". It is empty for no encryption.
  block_customer_keys: Whether writes with customer-provided keys (SSE-C) are refused.
  compress:
    description: The compression of new objects. Only the value all also compresses encrypted objects.
    enum: ["on", "off", all]
  quota: The limits on the bucket's size.
  limit: The bucket's rate limit.
  policy: The JSON text of the bucket policy. It is empty if the bucket has no policy.
  public_access_block: The flags that block public access.
  publishers:
    description: Who may make the bucket's data public, admins or writers. A bucket that an administrator creates has admins.
  ownership:
    description: The S3 object ownership. The default, BucketOwnerEnforced, disables ACLs. The value none removes the setting.
    enum: [BucketOwnerEnforced, BucketOwnerPreferred, ObjectWriter, none]
  acl: The grants of the bucket's ACL, except the owner's grant. READ allows listing, but no reading of objects.
  tags: The bucket's tags. A change replaces all tags.
  cors: The rules for cross-origin requests.
  lifecycle: The rules that expire objects, versions and unfinished uploads.
  website: The configuration of the static website, or "none".
  logging: The delivery of access logs, or "none".
  notifications: The rules that send events to destinations.
Export:
  file_system: The name of the file system.
  directory: The directory that the bucket shows. The default is the root.
  uid: The user ID with which the files are read. A new export requires it.
  gid: The group ID with which the files are read. A new export requires it.
History:
  versions: The number of earlier puts or removals to keep of each object.
  age: The minimum time for which replaced content is kept.
Quota:
  bytes: The largest size of the bucket, or 0 for no limit.
  objects: The largest number of objects, or 0 for no limit.
PublicBlock:
  block_public_acls: Whether an ACL that adds public access is refused.
  ignore_public_acls: Whether the public grants of ACLs are ignored.
  block_public_policy: Whether a bucket policy that adds public access is refused.
  restrict_public_buckets: Whether the statements that make the bucket policy public are ignored.
Grant:
  grantee: The name of a user, or "http://acs.amazonaws.com/groups/global/AllUsers" for everybody.
  permission:
    description: The permission that the grantee gets.
    enum: [READ, WRITE, READ_ACP, WRITE_ACP, FULL_CONTROL]
CorsRule:
  id: An optional name for the rule.
  origins: The allowed origins. An origin may contain the wildcard *.
  methods:
    description: The allowed HTTP methods.
    items: {type: string, enum: [GET, PUT, HEAD, POST, DELETE]}
  headers: The request headers that a preflight request may ask for.
  expose_headers: The response headers that scripts may read.
  max_age_seconds: How long a browser may cache the response to a preflight request, in seconds.
LifecycleRule:
  id: The name of the rule. Every rule needs a name.
  disabled: Whether the rule is turned off.
  prefix: The prefix that an object's key must have.
  tags: The tags that an object must have.
  larger_than: The size that an object must exceed.
  smaller_than: The size that an object must stay below.
  expire_days: The age in days at which a current object expires.
  expire_date: The date from which current objects expire, such as "2030-01-31", in UTC.
  expire_markers: Whether a delete marker is removed once its key has no other versions.
  noncurrent_days: The number of days after which a version that has become noncurrent is removed.
  keep_noncurrent: The number of newest noncurrent versions that the rule keeps.
  abort_days: The age in days at which an unfinished multipart upload is aborted.
Website:
  index: The name that is appended to a path that ends in a slash, such as "index.html".
  error: The key of the object that is sent with the statuses 403 and 404.
  redirect_host: The host to which all requests are redirected. It excludes index, error and rules.
  redirect_protocol:
    description: The protocol for redirect_host. The empty string keeps the request's protocol.
    enum: ["", http, https]
  rules: The rules that redirect some requests.
Redirect:
  key_prefix: The prefix that the requested key must have.
  error_code: The HTTP status with which the request must fail for the rule to apply, or 0 for no such condition.
  host: The host of the redirect. The default is the request's host.
  protocol:
    description: The protocol of the redirect. The empty string keeps the request's protocol.
    enum: ["", http, https]
  replace_key: The text that replaces the whole key. It excludes replace_prefix.
  replace_prefix: The text that replaces key_prefix. It excludes replace_key.
  code: The HTTP status of the redirect. The default is 301.
Logging:
  target_bucket: The bucket that receives the logs.
  target_prefix: The prefix of the log objects' keys.
  key_format:
    description: >-
      The format of the log objects' keys. The formats event-time and delivery-time partition the keys by day.
      The empty string has the effect of simple.
    enum: ["", simple, event-time, delivery-time]
  user: The user with whose rights the logs are delivered.
EventRule:
  id: The name of the rule. Every rule needs a name.
  destination: The name of a webhook or NATS destination.
  events:
    description: The S3 event types to send. Foci reports Post and Copy as Put, so a rule with either must also select Put.
    items:
      type: string
      enum: [
        "s3:ObjectCreated:*", "s3:ObjectCreated:Put", "s3:ObjectCreated:Post", "s3:ObjectCreated:Copy",
        "s3:ObjectCreated:CompleteMultipartUpload",
        "s3:ObjectRemoved:*", "s3:ObjectRemoved:Delete", "s3:ObjectRemoved:DeleteMarkerCreated"]
  prefix: The prefix that an object's key must have.
  suffix: The suffix that an object's key must have.
  minio_format: Whether the messages have MinIO's format instead of S3's.

Mirror MirrorCreate MirrorUpdate:
  name: The name of the mirror. It cannot change.
  bucket: The bucket or file system to copy. It cannot change.
  destination: The name of an S3 or Foci destination. It cannot change.
  destination_bucket: The bucket at the destination. The default is the source's name. It cannot change.
  prefix: The prefix to which the mirror is restricted, on both sides.
  delete: Whether permanent deletions are copied too.
  adopt: Whether the destination may already hold other data. It cannot change.
  allow_plaintext: Whether encrypted objects are copied even if the destination cannot encrypt them.
  skip_encrypted: Whether the mirror skips the encrypted objects that the destination cannot encrypt, instead of failing on them.
  bytes_per_second: The mirror's bandwidth limit, or 0 for no limit.
  interval: The time between two snapshots of a mirrored file system. The default is one minute.

Backup BackupCreate BackupUpdate Report:
  name: The name of the backup schedule. It cannot change.
  repository: The repository, as dest://DESTINATION/BUCKET[/PREFIX] or as the absolute path of a directory. It cannot change.
  machine: The machine that has the directory. The default is the only machine.
  plain: Whether a new repository is made without encryption. It cannot change.
  buckets: The buckets and file systems to back up. Without any, the backups cover the whole cluster.
  keep: The backups to keep. The default is 7 daily and 4 weekly backups.
  at: The time of day at which the runs begin, with the offset from UTC, such as 03:00+01:00. The interval must be whole days.
  verify_runs: The number of runs that together verify the whole repository, or 0 for the default.
  parallel: The number of parts that a run processes concurrently, or 0 for the default.
Backup BackupCreate BackupUpdate:
  interval: The time between two backups. The default is 24 hours.
Retention ScheduleRetention:
  last: The number of newest backups to keep.
  hourly: The number of hours whose first backup is kept.
  daily: The number of days whose first backup is kept.
  weekly: The number of weeks whose first backup is kept.
  monthly: The number of months whose first backup is kept.

Alert AlertCreate AlertUpdate:
  name: The name of the webhook destination that receives the alerts. It cannot change.
  interval: The time between two checks of the cluster. The default is 30 seconds.
