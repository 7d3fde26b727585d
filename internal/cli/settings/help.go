package settings

// Help is the long help of serve, with a foci.toml of every setting.
const Help = `Run one node in the foreground until SIGINT or SIGTERM: then it answers the requests that it serves,
closes its backends and ends, within 10 s; a second signal ends it at once, which loses nothing. It reads
foci.toml, from --config or from the working directory; flags override the file. SIGHUP has it read log, the
rates of [scrub], [repair] and [compaction] and the certificate of [s3] again, and say which other settings
need a restart; keys, certificates and the deny list are read again whenever they change. The directory of
the node holds its identity, and layout.json as foci init made it; without a layout it owns nothing.

  foci serve --config /etc/foci.toml
  foci serve --cluster home --name a --dir /srv/foci

A member that stores nothing, and serves S3 clients beside them:

  foci serve --role client --dir gate --key cluster.key --addr 10.0.0.30:1025:2-0 --seed 10.0.0.17 --s3 :9000

foci.toml; every setting is optional:

  cluster = "foci"            # members and clients of another cluster are refused
  name = "a"                  # which node of the layout this is; needed at its first start
  dir = "/srv/foci"           # identity and layout; else the file's own directory
  role = "data"               # or client: a member that stores nothing
  seeds = ["10.0.0.18:1025:2"]  # peers to contact besides those of the layout
  multicast = "239.17.19.23:1026"  # find nodes of the same key by UDP, also [ff05::f0c1]:1026
  log = "info"                # debug, info, warn or error; "info,mesh=debug" for one part: peer, disk, layout,
                              # role, certificate, mesh, keeper, repair or s3
  log_format = "text"         # or json
  key = "cluster.key"         # TLS 1.3 with certificates that this key has signed; two keys: for rotation
  insecure = false            # true: listen beyond loopback without key or [tls]
  metrics = "127.0.0.1:9100"  # serve /metrics for Prometheus there; else nowhere
  metrics_token = "token"     # file with the token that scrapers must send; needed beyond loopback
  pprof = false               # true: profiles at /debug/pprof/ there, for those with the token
  traces = "http://127.0.0.1:4318"  # OpenTelemetry collector (OTLP over HTTP) for S3 calls with a sampled traceparent

  [s3]                        # serve S3 clients; foci credential --s3 makes their keys
  listen = "127.0.0.1:9000"   # or :9000 for all addresses; else nowhere
  domain = "s3.example.org"   # photos.s3.example.org is the bucket photos; else it is in the path alone
  cert = "s3.pem"             # for HTTPS; else HTTP
  key = "s3.key"

  [auth]
  deny = "deny"               # denied certificates and names; read again when it changes

  [tls]                       # certificates of a separate authority in place of the key; read again when they change
  cert = "a.pem"
  key = "a.key"
  ca = "ca.pem"
  issuing_key = "ca.key"      # on one node or several: they renew the certificates, which expire after 90 days

  [[address]]                 # else those that the layout has for the node
  addr = "203.0.113.7:1025:2-2"
  listen = "0.0.0.0:11025"    # bound instead of addr, behind NAT and in containers

  [[backend]]                 # else those that the layout has for the node
  dir = "/disk1"
  group = 1                   # 0: that of its next backend in the layout

  [connections_per_node]      # of each link, by class; 0: 1, 1, 6, 3 and 2
  reg = 6

  [mesh]
  links = "independent"       # or linked: the loss of one connection closes all to that node
  eager = false               # true: open all connections to a node at once, not on first use
  return = "10s"              # a route table that failed must be healthy for so long before classes return to it

  [class.recovery]            # also ping, state, reg and bulk
  tables = [1, 0]             # route tables, best first: the class uses the first that is healthy; [[0, 1], 2]:
                              # bulk and recovery use 0 and 1 together, each by its measured rate, and then 2
  dscp = 10                   # mark of its packets, 0 to 63
  compress = "zstd"           # or lz4, or off: bodies over 4KiB, while they shrink by a tenth
  queue = "128MiB"            # backpressure: bytes of pending requests to one peer; more are refused

  [txn]                       # of the node's own repairs; clients have flags for theirs
  stall = "2s"                # a request without an answer for this long is sent again, then after twice as long, up to 8 times
  resends = 5                 # how often; -1: never
  deadline = "30s"            # of one transaction in all

  [disk]
  hung_after = "10s"          # a disk that completes no I/O for this long is taken out of service

  [scrub]                     # all that is stored is read and verified, in the background
  every = "336h"              # from the beginning of one scrub to the next; -1s: only when foci scrub asks
  rate = "20MiB"              # read in a second by each backend, at most; 0: 5 % of the measured rate, and of the time

  [repair]                    # replicas are compared, and what differs is repaired
  every = "1m"                # from the end of one comparison to the next; -1s: only when foci repair run asks
  rate = "20MiB"              # brought in a second by each backend that takes over a range; 0: for an eighth of the time

  [retention]                 # of what was overwritten or removed; data migrated from a release without
                              # retention keeps all its history until versions or age is set
  versions = 3                # earlier versions of each object that are kept; 0: none beyond age
  age = "24h"                 # and all that was replaced so recently; at least as long as a read takes; default 1m
  uploads = "168h"            # what no object names that long after its upload began is freed; -1s: never

  [compaction]                # gives the space of the rest back
  garbage = 40                # percent of a segment; less takes less disk and writes more
  segment = "256MiB"          # size of a file of the log; whole files are removed
  rate = "32MiB"              # copied in a second by each backend, at most; an eighth of it while others are served
  off = false                 # true: only when foci compact asks`
