package settings

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/core/route"
)

// File is the default name of the configuration file of foci serve.
const File = "foci.toml"

// DefaultCluster is the cluster name that is used when none is configured.
const DefaultCluster = "foci"

// Node holds the contents of foci.toml, the configuration of one node. Every setting has a flag or
// a default, so the file can be short. Unknown keys are errors, because a misspelled setting would
// otherwise be silently ignored.
type Node struct {
	// Cluster is the cluster name. Every member and client must present it, so that two clusters on
	// one network never mix. The default is "foci".
	Cluster string `toml:"cluster,omitempty"`

	// Name is the node's name in the layout. On its first start, the node takes its identity from that entry. If the
	// layout lacks the name, a node with seeds joins as a new member. Such a node owns no data until foci node add adds
	// it. The same is true for a node without a name.
	Name string `toml:"name,omitempty"`

	// Machine names the computer that runs the node. Nodes with the same name count as failing together.
	// The default is derived from the host name and the kernel's boot ID.
	Machine string `toml:"machine,omitempty"`

	// Zone names the machine's rack or site. Empty means that the zone is unknown.
	Zone string `toml:"zone,omitempty"`

	// Dir is the directory that holds the node's identity and its copy of the layout. A relative
	// path is resolved against the directory of the configuration file, which is also the default.
	Dir string `toml:"dir,omitempty"`

	// Disks is a list of disks, like the arguments of foci serve. A list on the command line takes precedence. The paths
	// are relative to the configuration file. With this list, the node serves S3 and the console only if the fields S3
	// and Console enable them.
	Disks []string `toml:"disks,omitempty"`

	// AllowSystemDisk has the effect of the flag --allow-system-disk. It needs a list of disks.
	AllowSystemDisk bool `toml:"allow_system_disk,omitempty"`

	// Role is "data", the default, for a node that stores data, or "client" for a member that
	// stores none.
	Role string `toml:"role,omitempty"`

	// Seeds are the peers to contact first, as host:port or srv:name. The default is the nodes in
	// the layout.
	Seeds []route.Remote `toml:"seeds,omitempty"`

	// Multicast is the group and port, like 239.17.19.23:1026, on which nodes discover each other
	// without seeds. It requires Key. Empty disables multicast.
	Multicast string `toml:"multicast,omitempty"`

	// Log is the minimum log level: debug, info (the default), warn or error. Components can have
	// their own levels, as in "info,mesh=debug". SIGHUP reloads it.
	Log event.Levels `toml:"log,omitempty"`

	// LogFormat is "text", the default, or "json".
	LogFormat string `toml:"log_format,omitempty"`

	// Key is the path of the cluster key file that foci init creates, relative to the configuration
	// file. The file must not be world-readable, and is reloaded when it changes. The key acts as a
	// certificate authority: members sign their own certificates with it and trust every member or
	// client certificate that it signed. During rotation the file holds two keys; the first signs
	// and both are trusted. With [tls], the key signs no certificates, but it encrypts the users'
	// secrets and authenticates multicast.
	Key string `toml:"key,omitempty"`

	// TLS authenticates members and clients with certificates from a separate authority.
	TLS TLS `toml:"tls,omitempty"`

	// Auth configures the deny list and the lifetime of certificates.
	Auth Auth `toml:"auth,omitempty"`

	// Encryption configures encryption at rest.
	Encryption Encryption `toml:"encryption,omitempty"`

	// Insecure allows listening on non-loopback addresses without a key or [tls]. Any client that
	// can connect may then read and write everything.
	Insecure bool `toml:"insecure,omitempty"`

	// Metrics is the IP:port at which /metrics is served for Prometheus. A non-loopback address
	// requires MetricsToken. Empty disables the endpoint.
	Metrics string `toml:"metrics,omitempty"`

	// MetricsToken is the path of a file with the token that scrapers must send, relative to the
	// configuration file. The file must not be world-readable. If empty, no token is required.
	MetricsToken string `toml:"metrics_token,omitempty"`

	// TrafficMetrics adds counters for each user and each bucket to the metrics.
	TrafficMetrics bool `toml:"traffic_metrics,omitempty"`

	// Profiles serves runtime profiles under /debug/pprof/ at the Metrics address. It requires
	// MetricsToken, which requests must present.
	Profiles bool `toml:"pprof,omitempty"`

	// Traces is the URL of an OpenTelemetry collector that accepts OTLP over HTTP, like
	// http://127.0.0.1:4318. The node exports the S3 requests whose trace the client sampled. Empty
	// disables the export.
	Traces string `toml:"traces,omitempty"`

	// Audit configures the log of administrative changes and denied requests.
	Audit Audit `toml:"audit,omitempty"`

	// S3 configures the S3 gateway.
	S3 S3 `toml:"s3,omitempty"`

	// Console configures the web console at which people log in.
	Console Console `toml:"console,omitempty"`

	// Addresses are the addresses that the node advertises. The default is the node's addresses in
	// the layout.
	Addresses []Address `toml:"address,omitempty"`

	// FollowsAddresses makes :PORT in the S3 and Console sections stand for loopback and the hosts in Addresses. It has
	// no effect if all of Addresses are loopback. Only foci serve DISK sets it, because the address of a container or a
	// pod is not the address that its users know.
	FollowsAddresses bool `toml:"-"`

	// Backends are the data directories, ideally one per disk. The default is the node's backends in
	// the layout, placed in Dir.
	Backends []Backend `toml:"backend,omitempty"`

	// Connections is how many TCP connections a link has for each class.
	Connections Connections `toml:"connections_per_node,omitempty"`

	// Mesh and Classes configure the links to other nodes.
	Mesh    Mesh    `toml:"mesh,omitempty"`
	Classes Classes `toml:"class,omitempty"`

	// Txn configures the transactions of the node's own repairs, and the forwarding mode of its S3 gateway.
	Txn Txn `toml:"txn,omitempty"`

	// Disk configures the detection of hung disks, and the place of the indexes.
	Disk Disk `toml:"disk,omitempty"`

	// Scrub configures the periodic verification of all stored data.
	Scrub Scrub `toml:"scrub,omitempty"`

	// Repair configures anti-entropy: the comparison with the replicas in other groups.
	Repair Repair `toml:"repair,omitempty"`

	// Retention sets the history limit: how much overwritten or deleted data is kept. Compaction configures how the
	// space of the rest is reclaimed.
	Retention  Retention  `toml:"retention,omitempty"`
	Compaction Compaction `toml:"compaction,omitempty"`
}

// Retention is the [retention] section of the configuration file. A migrated backend keeps all
// history while Versions and Age are nil.
type Retention struct {
	// Versions is the number of earlier versions kept per object, at most 1024. A put together with its appends counts
	// as one version. A remove also counts as one version. With 0, versions are kept only for Age.
	Versions *int `toml:"versions,omitempty"`

	// Age is how long a version is kept after it is replaced, like "24h", so that reads in progress
	// can finish. It ranges from 1ms to 10 years; the default is 1m. "-1s" keeps no history by
	// age.
	Age *Duration `toml:"age,omitempty"`

	// Uploads is the time limit for an upload of over 4 MiB. It ranges from 1m to 10 years and must
	// be the same on all nodes; the default is 168h. Unreferenced chunks are freed after 8/7 of this
	// time, and the tombstones of deleted objects after 1/7 of it. "-1s" never frees them.
	Uploads Duration `toml:"uploads,omitempty"`
}

// Compaction is the [compaction] section of the configuration file.
type Compaction struct {
	// Off disables automatic compaction. foci compact still works.
	Off bool `toml:"off,omitempty"`

	// Garbage is the percentage of garbage at which a segment is compacted. A lower value saves disk
	// space but causes more writes. It ranges from 5 to 95; the default is 40.
	Garbage int `toml:"garbage,omitempty"`

	// Segment is the size at which a log file is closed. Compaction removes complete files, but
	// never the newest. It ranges from 64KiB to 1GiB; the default is 256MiB.
	Segment Size `toml:"segment,omitempty"`

	// Rate limits the bytes per second that each backend copies, up to 1TiB. By default, there is no
	// limit. The limit is lifted while the disk is nearly full.
	Rate Size `toml:"rate,omitempty"`
}

// Scrub is the [scrub] section of the configuration file.
type Scrub struct {
	// Every is the interval between the starts of two scrubs. It ranges from 10s to a year; the
	// default is 336h. With "-1s", only foci scrub starts a scrub.
	Every Duration `toml:"every,omitempty"`

	// Rate limits the bytes per second that a scrub reads from one backend, up to 1TiB. By default,
	// there is no limit, and a scrub reads as fast as its period requires.
	Rate Size `toml:"rate,omitempty"`
}

// Repair is the [repair] section of the configuration file.
type Repair struct {
	// Every is the pause between two comparisons with the other groups, which repair any
	// differences. It ranges from 1s to a year; the default is 1m. With "-1s", only foci repair run
	// starts a comparison.
	Every Duration `toml:"every,omitempty"`

	// Rate limits the bytes per second that each backend fetches during a range transfer, up to
	// 1TiB. Each object counts as its size plus 512 bytes. By default, there is no limit.
	// A transfer always yields to clients.
	Rate Size `toml:"rate,omitempty"`
}

// Txn is the [txn] section of the configuration file.
type Txn struct {
	// Stall is how long a request waits for a response before it counts as stalled and is resent. It
	// ranges from 1ms to 1h; the default is 2s.
	Stall Duration `toml:"stall,omitempty"`

	// Resends is how many times a stalled request is resent before it fails. The maximum is 4096, 0
	// selects the default of 5, and -1 disables resends.
	Resends int `toml:"resends,omitempty"`

	// Deadline is the total time limit of one transaction, at most 24h. The default is 30s.
	Deadline Duration `toml:"deadline,omitempty"`

	// Forward selects whether the S3 gateway sends the content of a write to each replica ("never"), or
	// once to a replica that forwards it ("always"). The default, "auto", forwards large content unless
	// the replicas are reached over loopback or this node holds one of them.
	Forward string `toml:"forward,omitempty"`
}

// Duration is a duration that the configuration file gives as text, such as "1.5s".
type Duration time.Duration

// UnmarshalText parses the format of [display.ParseDuration].
func (d *Duration) UnmarshalText(text []byte) error {
	v, err := display.ParseDuration(string(text))
	*d = Duration(v)
	return err
}

// MarshalText formats d like [time.Duration.String].
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// Bounds of the Txn settings and of the equivalent flags.
const (
	MinStall    = time.Millisecond
	MaxStall    = time.Hour
	MaxResends  = 4096
	maxDeadline = 24 * time.Hour
)

// TLS is the [tls] section. Set all of Cert, Key and CA or none. They are PEM files, relative to
// the configuration file, and are reloaded when they change.
type TLS struct {
	Cert string `toml:"cert,omitempty"` // node certificate, with the URI foci:CLUSTER/node/UUID
	Key  string `toml:"key,omitempty"`  // private key of Cert; must not be world-readable
	CA   string `toml:"ca,omitempty"`   // trusted authorities

	// IssuingKey is the private key of an authority in CA. A node with this key renews its own
	// certificate and, on request, those of others. At least one node should have it.
	IssuingKey string `toml:"issuing_key,omitempty"`
}

// Auth is the [auth] section of the configuration file.
type Auth struct {
	// Deny is the path of the deny list, relative to the configuration file. A line "serial HEX"
	// denies one certificate, "name client/NAME" or "name node/UUID" denies an identity, and #
	// starts a comment. The list is reloaded when it changes, and denied channels are closed within
	// 5 s. The default is the file deny in Dir, if it exists. The node stores the file's clients as
	// revocations of the cluster.
	Deny string `toml:"deny,omitempty"`

	// CertificateLifetime applies to the certificates that the node signs: its own, and those that it renews for
	// other nodes and for clients. It ranges from 30s to the default of 90d, and should be the same on all nodes.
	CertificateLifetime Duration `toml:"certificate_lifetime,omitempty"`
}

// Address is one [[address]] section of the configuration file.
type Address struct {
	// Addr is the address that other processes dial, as host:port:family-table. It is required.
	Addr string `toml:"addr"`

	// Listen is the IP:port to bind instead of Addr, for NAT, virtual IPs and containers.
	Listen string `toml:"listen,omitempty"`

	// IsWildcard marks the address that stands for --addr 0.0.0.0 or --addr [::].
	IsWildcard bool `toml:"-"`
}

// Backend is one [[backend]] section of the configuration file.
type Backend struct {
	// Dir is the backend's directory, relative to the configuration file. It is required.
	Dir string `toml:"dir"`

	// Group is the backend's group, numbered from 1. Each group holds one replica of all data and is typically a
	// datacenter, a rack or a node. With 0, the backend takes the group of the node's first backend in the layout that
	// has no directory. Group does not apply to a disk that is placed automatically.
	Group foci.Group `toml:"group,omitempty"`

	// IndexDir is the directory for this backend's index, relative to the configuration file. It replaces the setting
	// in [disk]. If it equals Dir, the index stays in the backend's directory.
	IndexDir string `toml:"index_dir,omitempty"`
}

// Connections is the [connections_per_node] section. Each class has its own connections, so that
// large bodies never delay small requests. Several connections spread a class over network paths
// and CPUs. 0 selects the default; the defaults add up to 13.
type Connections struct {
	Ping     int `toml:"ping,omitempty"`     // liveness; usually 1
	State    int `toml:"state,omitempty"`    // routes and layout; usually 1
	Reg      int `toml:"reg,omitempty"`      // puts, gets and version requests; usually 6
	Bulk     int `toml:"bulk,omitempty"`     // bodies of large objects; usually 3
	Recovery int `toml:"recovery,omitempty"` // repair; usually 2
}

// maxConnections is the maximum number of connections per class.
const maxConnections = 64

// perClass returns the connection counts, indexed by class. 0 means the default.
func (c Connections) perClass() [foci.NumClasses]int {
	return [foci.NumClasses]int{
		foci.Ping: c.Ping, foci.State: c.State, foci.Reg: c.Reg, foci.Bulk: c.Bulk, foci.Recovery: c.Recovery,
	}
}
