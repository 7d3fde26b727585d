package settings

// Help is the text of foci help settings. It includes a foci.toml that shows every setting.
const Help = `foci serve reads its settings from foci.toml in the working directory, or from --config. Flags override
the file. SIGHUP reloads log, [encryption], the rates of [scrub], [repair] and [compaction] and the
certificates of [s3] and [console], and reports which other changes need a restart. Keys, certificates
and the deny list are reloaded whenever they change.

A duration is written like 500ms, 2s, 12h or 30d. A size is written like 256MiB or 256MB, where a MiB
has 1,048,576 bytes and a MB has 1,000,000. An address without a family and a table, such as
10.0.0.17:1025, is in route table 0.

foci.toml; every setting is optional:

  cluster = "foci"            # members and clients of another cluster are refused
  name = "a"                  # which node of the layout this is; required on the first start
  machine = "server-7"        # nodes on one machine fail together; default: from the host name and the boot ID
  zone = "rack-2"             # the machine's rack or site; default: none
  dir = "/srv/foci"           # holds the identity and layout; default: this file's directory
  disks = ["/disk1", "/disk2"]  # instead of DISK... and [[backend]]; S3 and the console then need their sections
  allow_system_disk = false   # true: like --allow-system-disk
  role = "data"               # or client: a member that stores nothing
  seeds = ["10.0.0.18:1025:2"]  # peers to contact besides those of the layout
  multicast = "239.17.19.23:1026"  # discover nodes with the same key by UDP; IPv6: [ff05::f0c1]:1026
  log = "info"                # debug, info, warn or error; "info,mesh=debug" for one part: peer, disk, layout,
                              # role, certificate, mesh, keeper, repair or s3
  log_format = "text"         # or json
  key = "cluster.key"         # enables TLS 1.3 with certificates signed by this key; holds two keys during rotation
  insecure = false            # true: listen beyond loopback without key or [tls]
  metrics = "127.0.0.1:9100"  # address that serves /metrics for Prometheus; default: off
  metrics_token = "token"     # file with the token that scrapers must send; needed beyond loopback
  traffic_metrics = false     # true: count the requests and bytes of each user and each bucket
  pprof = false               # true: serve /debug/pprof/ at the metrics address; requires the token
  traces = "http://127.0.0.1:4318"  # OpenTelemetry collector (OTLP over HTTP) for S3 calls with a sampled traceparent

  [s3]                        # serve S3 clients; create their keys with foci user add
  listen = "127.0.0.1:9000"   # or :9000 for all addresses; default: off
  domain = "s3.example.org"   # photos.s3.example.org names the bucket photos; default: path-style requests only
  website_domain = "sites.example.net"   # docs.sites.example.net is the website of the bucket docs; default: no websites
  website_hosts = {"www.example.com" = "docs"}  # further host names of websites, each with its bucket; default: none
  public_url = "https://s3.example.org"  # address in the links of foci share; default: the listen address
  cert = "s3.pem"             # certificate for HTTPS; default: the node issues one, unless it listens on loopback
  key = "s3.key"
  plain_http = false          # true: no HTTPS, for a proxy or a trusted network; default: the node's last choice
  names = ["nas.example.org"]  # further names and IP addresses for the certificate that the node issues
  trusted_proxies = ["10.0.0.5"]  # addresses or networks whose X-Forwarded-For and -Proto count; default: none
  disable_signature_v2 = false    # true: accept only signature version 4
  keep_warm = "1h"                # for distant sites: refresh cached users and settings this long after a request; default: 0s

  [console]                   # serve the web console to people who log in; needs key
  listen = ":9001"            # default: off; plain HTTP is served only to browsers that open localhost
  public_url = "https://console.example.org"  # address that people open; default: any host name
  cert = "console.pem"        # certificate for HTTPS; reloaded when it changes
  key = "console.key"
  self_signed = false         # true: instead of cert and key, use a certificate that the node creates
  trusted_proxies = ["10.0.0.5"]  # addresses or networks whose X-Forwarded-For and -Proto count; default: none
  session_lifetime = "12h"    # time from a login to the end of its session; 1m to 12h

  [auth]
  deny = "deny"               # denied nodes and clients; see also foci revocation
  certificate_lifetime = "90d"  # of the certificates that this node signs or renews, also for clients; 30s to 90d

  [encryption]                # encryption at rest; see foci help master-key
  master_key_file = "/etc/foci/master.key"  # the same keys on every node; must be outside dir and the backends

  [tls]                       # use certificates from a separate CA instead of the key; reloaded when they change
  cert = "a.pem"
  key = "a.key"
  ca = "ca.pem"
  issuing_key = "ca.key"      # lets this node renew certificates, which expire after 90 days by default; set on at least one node

  [[address]]                 # default: the node's addresses in the layout
  addr = "203.0.113.7:1025:2-2"
  listen = "0.0.0.0:11025"    # bound instead of addr, behind NAT and in containers

  [[backend]]                 # default: the node's backends in the layout
  dir = "/disk1"
  group = 1                   # 0: the group of the node's next backend in the layout
  index_dir = "/ssd2/foci"    # where this backend's index goes; the value of dir keeps it there; default: as in [disk]

  [connections_per_node]      # connections to each peer; defaults: ping 1, state 1, reg 6, bulk 3, recovery 2
  reg = 6

  [mesh]
  links = "independent"       # or linked: losing one connection closes all connections to that node
  eager = false               # true: open all connections to a node at once, not on first use
  return = "10s"              # how long a failed route table must stay healthy before it is used again
  connections_per_credential = 2048  # from all clients that share a credential; a mount needs about 4

  [class.recovery]            # also ping, state, reg and bulk
  tables = [1, 0]             # route tables, best first: the class uses the first that is healthy; [[0, 1], 2]:
                              # bulk and recovery use 0 and 1 together, weighted by measured rate, and fall back to 2
  dscp = 10                   # DSCP value for the packets of this class, 0 to 63
  compress = "zstd"           # or lz4, or off: compresses bodies over 4KiB as long as that saves 10 %
  queue = "128MiB"            # backpressure: bytes of pending requests to one peer; more are refused

  [txn]                       # transactions of the node's own repairs; clients use flags instead
  stall = "2s"                # resend a request after this long without a response; the wait doubles, up to 8 times this value
  resends = 5                 # maximum number of resends; -1: none
  deadline = "30s"            # time limit for a whole transaction
  forward = "auto"            # the S3 gateway uploads to only one replica, which forwards to the others: always, never or auto;
                              # auto forwards only large content, and not over loopback or if this node holds a replica

  [audit]                     # JSON lines for administrative changes, denials and share links
  dir = "/var/log/foci"       # holds the log files; default: audit in the node's directory
  max_size = "32MiB"          # size at which a file is rotated
  keep = 4                    # rotated files to keep of each kind
  off = false                 # true: write no audit log

  [disk]
  hung_after = "10s"          # a disk that completes no I/O for this long is taken out of service
  index_dir = "/ssd/foci"     # directory on an SSD for the indexes of all backends; default: each backend's directory

  [scrub]                     # reads and verifies all stored data in the background
  every = "336h"              # interval between the starts of scrubs; -1s: only on foci scrub
  rate = "50MiB"              # read limit per backend per second; 0: no limit

  [repair]                    # compares replicas and repairs differences
  every = "1m"                # pause between comparisons; -1s: only on foci repair run
  rate = "20MiB"              # range transfer limit per backend per second; 0: no limit

  [retention]                 # history of overwritten and deleted objects; data migrated from a release without
                              # history limits keeps all its history until versions or age is set
  versions = 3                # old versions to keep per object; 0: only those that age keeps
  age = "24h"                 # also keep versions replaced within this time; must cover the longest read; default 1m
  uploads = "168h"            # free the data of an upload that no object refers to after this long; -1s: never free any large content

  [compaction]                # reclaims the space of data that is not retained
  garbage = 40                # compact a segment at this percentage of garbage; lower saves space but writes more
  segment = "256MiB"          # size of each log file; space is freed one file at a time
  rate = "32MiB"              # copy limit per backend per second, unless the disk is nearly full; 0: no limit
  off = false                 # true: compact only on foci compact`
