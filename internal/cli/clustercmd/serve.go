package clustercmd

import (
	"cmp"
	"context"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/settings"
)

func serveCommand(a *command.App) *cobra.Command {
	var s serveFlags
	c := &cobra.Command{
		Use:   "serve [DISK...]",
		Short: "Store data on this machine's disks, and serve S3",
		Long:  serveDisksHelp,

		PreRunE: requireServerPlatform,
		RunE: func(c *cobra.Command, disks []string) error {
			switch {
			case len(disks) > 0:
				if a.Interactive() && !s.stopAtEOF {
					s.disks.AskSystemDisk = func(dir, where string) error { return askSystemDisk(c.Context(), a, dir, where) }
					s.disks.AskAdoption = func() error { return askAdoption(c.Context(), a) }
				}
			case s.needsDisks(): // The configuration file may name the disks.
			case s.config == "" && s.dir == "" && !exists(settings.File):
				return command.Usagef("no directory: name the disks, as in foci serve /disk1 /disk2, or give --dir or --config")
			}
			var err error
			if s.disks.Secret, err = readJoinSecret(c.Context(), a, s.disks.Secret); err != nil {
				return err
			}
			s.hasPlainHTTP = c.Flags().Changed("plain-http")
			p := serverProcess{app: a, stopsAtEOF: s.stopAtEOF}
			return p.run(c.Context(), func(ctx context.Context, cfg server.Config) (*server.Server, error) {
				return server.Start(ctx, s.apply(cfg, disks))
			})
		},
	}
	f := c.Flags()
	s.addNodeFlags(c)
	f.StringVar(&s.disks.Join, "join", "", "address of a machine whose cluster this machine joins at its first start")
	f.StringVar(&s.disks.Secret, "secret", "", "file with the secret that foci invite has printed on the machine that --join names, or - for a prompt or standard input")
	f.StringVar(&s.disks.Redundancy, "redundancy", "", "replicas or erasure code of a new cluster, such as 3 or 4+2 (default: what suits the disks)")
	f.StringVar(&s.cert, "cert", "", "file with the certificate for HTTPS, for S3 and the console")
	f.StringVar(&s.certKey, "cert-key", "", "file with the private key of --cert")
	f.BoolVar(&s.plainHTTP, "plain-http", false, "serve S3 without HTTPS, for a proxy or a trusted network; the node remembers the choice, and =false reverts it")
	f.StringArrayVar(&s.s3Names, "s3-name", nil, "further host name or IP address for the certificate that the node issues for S3; repeatable")
	f.StringArrayVar(&s.seeds, "seed", nil, "peer to contact first, host:port or srv:name; repeatable")
	f.StringVar(&s.name, "name", "", "name of this node in the layout; with a list of disks, the default is the host name")
	f.StringVar(&s.cluster, "cluster", "", "name of the cluster (default \""+settings.DefaultCluster+"\")")
	f.StringVar(&s.role, "role", "", "role of the node: data, or client for a member that stores nothing")
	f.BoolVar(&s.insecure, "insecure", false, "allow non-loopback addresses without a key or TLS; anyone who can reach the node can read and write everything")
	f.StringVar(&s.multicast, "multicast", "", "multicast group and port, such as 239.17.19.23:1026, for discovering nodes with the same cluster key")
	f.StringVar(&s.metrics, "metrics", "", "IP:port at which to serve /metrics for Prometheus")
	f.StringVar(&s.metricsToken, "metrics-token", "", "file with the token that scrapers must send; required unless --metrics is a loopback address")
	f.BoolVar(&s.trafficMetrics, "traffic-metrics", false, "add the requests and bytes of each user and each bucket to the metrics")
	f.StringVar(&s.s3, "s3", "", "IP:port or :port at which to serve S3 clients; remembered with a list of disks")
	f.StringVar(&s.websiteDomain, "website-domain", "", "domain below which the S3 gateway serves buckets as static websites, such as sites.example.net")
	f.StringVar(&s.s3IfFree, "s3-if-free", "", "like --s3, but ignored if the configuration sets an S3 address or the port is in use")
	_ = f.MarkHidden("s3-if-free")
	f.StringVar(&s.console, "console", "", "IP:port or :port at which to serve the web console to people who log in; remembered with a list of disks")
	f.Uint32Var(&s.group, "group", 0, "group of a node with one backend")
	f.BoolVar(&s.stopAtEOF, "stop-at-eof", false, "stop when standard input is closed, for example because the parent process exited")
	_ = f.MarkHidden("stop-at-eof")
	return c
}

// addNodeFlags adds the flags that foci serve and foci survive share.
func (s *serveFlags) addNodeFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&s.config, "config", "", "configuration file (default foci.toml, if there is one)")
	f.StringArrayVar(&s.addrs, "addr", nil, "address at which others reach this node, as host:port or host:port:family-table; with a list of disks, the port is optional, and 0.0.0.0 stands for all addresses; repeatable")
	f.StringVar(&s.dir, "dir", "", "directory that holds the node's keys, identity and layout")
	f.StringVar(&s.key, "key", "", "file with the cluster key; members and clients must present a certificate signed with this key")
	f.BoolVar(&s.disks.Adopts, "adopt", false, "continue with a new cluster key if the key of a single machine is lost; users and clients then need new secrets and credentials")
	f.StringVar(&s.masterKeyFile, "master-key-file", "", "file with the master keys for encryption at rest; must be outside the data directories")
	f.BoolVar(&s.disks.AllowsSystemDisk, "allow-system-disk", false, "allow a new data directory on the root file system, on temporary storage, or on the disk that holds the keys")
}

// serveFlags are the flags of serve.
type serveFlags struct {
	config, name, dir, cluster, role, key, metrics, metricsToken, multicast string

	s3, s3IfFree, websiteDomain, console, masterKeyFile, cert, certKey string

	disks container.Flags

	insecure, trafficMetrics bool
	addrs, seeds             []string
	group                    uint32
	stopAtEOF                bool

	plainHTTP, hasPlainHTTP bool
	s3Names                 []string
}

// apply adds the flags and the list of disks to the configuration of a server.
func (s *serveFlags) apply(cfg server.Config, disks []string) server.Config {
	s.disks.Disks = disks
	cfg.File, cfg.Override, cfg.Disks, cfg.FallbackS3 = s.config, s.override, s.disks, s.s3IfFree
	return cfg
}

// needsDisks reports whether a flag is set that applies only to a list of disks.
func (s *serveFlags) needsDisks() bool {
	d := &s.disks
	return d.Join != "" || d.Secret != "" || d.Redundancy != "" || d.AllowsSystemDisk || d.Adopts
}

// override replaces the settings of the configuration file with the flags.
func (s *serveFlags) override(c *settings.Node) error {
	hasDisks := len(s.disks.Disks)+len(c.Disks) > 0
	if s.needsDisks() && !hasDisks {
		return command.Usagef("--join, --secret, --redundancy, --adopt and --allow-system-disk need a list of disks, such as foci serve /disk1 /disk2")
	}
	for flag, setting := range map[*string]*string{&s.name: &c.Name, &s.dir: &c.Dir, &s.cluster: &c.Cluster, &s.role: &c.Role, &s.key: &c.Key, &s.multicast: &c.Multicast, &s.metrics: &c.Metrics, &s.metricsToken: &c.MetricsToken, &s.s3: &c.S3.Listen, &s.console: &c.Console.Listen} {
		if *flag != "" {
			*setting = *flag
		}
	}
	c.Encryption.MasterKeyFile = cmp.Or(s.masterKeyFile, c.Encryption.MasterKeyFile)
	c.S3.WebsiteDomain = cmp.Or(s.websiteDomain, c.S3.WebsiteDomain)
	c.S3.Names = append(c.S3.Names, s.s3Names...)
	if s.hasPlainHTTP {
		c.S3.PlainHTTP = &s.plainHTTP
	}
	c.Insecure, c.TrafficMetrics = c.Insecure || s.insecure, c.TrafficMetrics || s.trafficMetrics
	if len(s.addrs) > 0 {
		c.Addresses = nil
	}
	for _, addr := range s.addrs {
		address := settings.Address{Addr: addr}
		if hasDisks {
			address = container.Address(addr)
		}
		c.Addresses = append(c.Addresses, address)
	}
	for _, text := range s.seeds {
		r, err := route.ParseRemote(text)
		if err != nil {
			return command.Usage(err)
		}
		c.Seeds = append(c.Seeds, r)
	}
	if s.group > 0 {
		c.Backends = c.OneBackend(foci.Group(s.group))
	}
	return s.applyCertificate(c)
}

// applyCertificate gives the certificate of the flags to the S3 gateway and the console, if the node serves them.
func (s *serveFlags) applyCertificate(c *settings.Node) error {
	hasDisks := len(s.disks.Disks) > 0
	switch {
	case (s.cert == "") != (s.certKey == ""):
		return command.Usagef("--cert and --cert-key must be given together")
	case s.cert == "":
		return nil
	case !hasDisks && c.S3.Listen == "" && c.Console.Listen == "":
		return command.Usagef("--cert needs --s3 or --console")
	}
	if hasDisks || c.S3.Listen != "" {
		c.S3.Cert, c.S3.Key = s.cert, s.certKey
	}
	if hasDisks || c.Console.Listen != "" {
		c.Console.Cert, c.Console.Key, c.Console.SelfSigned = s.cert, s.certKey, false
	}
	return nil
}

// printServing announces that the node is ready.
func printServing(a *command.App, s *server.Server) error {
	st := s.Node().Status()
	ca, _ := s.S3CA() // describeCA reports the error.
	ready := struct {
		Event   string `json:"event"`
		PID     int    `json:"pid"`
		S3      string `json:"s3,omitempty"`
		S3CA    string `json:"s3_ca,omitempty"`
		Console string `json:"console,omitempty"`
		report.NodeReport
	}{"ready", os.Getpid(), s.S3Addr(), ca, s.ConsoleAddr(), st}
	if st.Epoch == 0 {
		a.Message("no layout yet: this node stores no objects until it has a layout (copy the layout.json from foci init into the node's directory, or give the address of a member with --seed)")
	}
	return a.Print(ready, func() error {
		if err := printRows(a, describeCA(s)); err != nil {
			return err
		}
		if disks := plannedDisks(&st); disks > 0 && !a.Verbose {
			return a.Line("node %s serves at %s with %s", st.Name, strings.Join(st.Addrs, ", "), command.Plural(disks, "disk"))
		}
		name := st.ID.String()
		if st.Name != "" {
			name = st.Name + " " + name
		}
		return a.Line("node %s serves at %s with %s, layout epoch %d", name, strings.Join(st.Addrs, ", "), command.Plural(len(st.Backends), "backend"), st.Epoch)
	})
}

// plannedDisks counts a node's automatically placed disks.
func plannedDisks(n *report.NodeReport) (disks int) {
	for i := range n.Backends {
		if b := &n.Backends[i]; b.DiskID == b.ID {
			disks++
		}
	}
	return disks
}
