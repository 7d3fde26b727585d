package clustercmd

import (
	"crypto/rand"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/server/credential"
)

func initCommand(a *command.App) *cobra.Command {
	var i initFlags
	c := &cobra.Command{
		Use:   "init --nodes FILE --out FILE",
		Short: "Create the layout, keys and credentials for a new cluster",
		Long: `Create the first layout of a cluster from a file that lists its nodes. Run this command only once: a
second run creates a different cluster with new identities.

  # Create the layout, the cluster key and client credentials in home/
  foci init --nodes nodes.toml --out home/layout.json
  # Also create a certificate authority (CA) and node certificates
  foci init --nodes nodes.toml --out home/layout.json --tls

nodes.toml looks like this:

  cluster = "home"
  [[node]]
  name = "a"
  addr = ["10.0.0.17:1025:2-0"]
  [[node.backend]]
  dir = "/srv/foci/a"

  [[node]]
  …

Each [[node.backend]] is a disk. Foci places the data, and keeps three replicas once there are three
disks. To change that, add a line such as replicas = 5 or erasure = "4+2" below the cluster's name.
To use only a part of a disk, add a line such as limit = "2TB" below its dir.

For manual placement, give every backend a line such as group = 1, and optionally a weight.
Each default group stores one replica of the users, the settings and every bucket that names no groups
of its own. In a cluster of up to five groups, all groups are default groups. A larger cluster gets
three default groups, on separate nodes if possible, and keeps the other groups for erasure coding.
To choose yourself, add a line such as default_groups = [1, 2, 3, 4, 5] below the cluster's name.

The command writes these files next to the layout, and prints where to copy each one:

  cluster.key        needed by every node (key in foci.toml)
  client.credential  lets a client read and write (--credential or $FOCI_CREDENTIAL)
  admin.credential   also lets a client administer the cluster
  master.key         encrypts data at rest; keep it on every node, outside the data directories

With --tls, it also writes ca.pem and ca.key, a CA that signs certificates in place of the cluster
key, and a certificate and private key for each node ([tls] in foci.toml). Without --out, it prints
the layout and writes no files.

  # Start each node, after copying layout.json and cluster.key to /srv/foci and master.key to /etc/foci
  foci serve --cluster home --name a --dir /srv/foci --key /srv/foci/cluster.key --master-key-file /etc/foci/master.key

Use foci client-credential to create more credentials. A local cluster does not need this command, because
foci up creates its own key and credentials.`,
		Args: command.UsageArgs(cobra.NoArgs),
		RunE: func(*cobra.Command, []string) error { return i.run(a) },
	}
	f := c.Flags()
	f.StringVar(&i.nodes, "nodes", "", "file that lists the nodes; - reads standard input")
	f.StringVarP(&i.out, "out", "o", "", "write the layout to this file and the keys next to it; none of the files may exist (default: print the layout and create no keys)")
	f.BoolVar(&i.tls, "tls", false, "also create certificates for mutual TLS")
	return c
}

// initFlags are the flags of init.
type initFlags struct {
	nodes, out string
	tls        bool
}

func (i *initFlags) run(a *command.App) error {
	switch {
	case i.nodes == "":
		return command.Usagef("--nodes is missing: give the file that lists the nodes; see foci help init")
	case i.tls && i.out == "":
		return command.Usagef("--tls needs --out: certificates are written beside the layout")
	}
	text, err := a.ReadText(i.nodes, layout.MaxSize)
	if err != nil {
		return err
	}
	plan, err := layout.ParsePlan(text)
	if err != nil {
		return err
	}
	if plan.Cluster == "" {
		return foci.Errorf(foci.Invalid, `the nodes file has no cluster name: begin it with a line such as cluster = "home"`)
	}
	for _, n := range plan.Nodes {
		for _, b := range n.Backends {
			if err := command.CheckLocalPath("the dir of node "+foci.Clip(n.Name), b.Dir); err != nil {
				return err
			}
		}
	}
	made, err := layout.Init(plan, rand.Reader)
	if err != nil {
		return err
	}
	if text, err = made.Marshal(); err != nil {
		return err
	}
	if made.IsAutomatic() {
		explainRedundancy(a, made)
	} else if len(plan.DefaultGroups) == 0 {
		explainDefaultGroups(a, made)
	}
	if i.out == "" {
		_, err = a.Stdout.Write(text)
		return err
	}
	files := []credential.File{{Name: filepath.Base(i.out), For: "every node, as layout.json in its directory", Text: text, Mode: 0o644}}
	more, err := credential.ForCluster(made, i.tls, time.Now())
	if err != nil {
		return err
	}
	files = append(append(files, more...), credential.MasterKey())
	if err := credential.WriteNew("init", filepath.Dir(i.out), files); err != nil {
		return err
	}
	return bucketcmd.PrintCreatedFiles(a, filepath.Dir(i.out), files)
}

// explainDefaultGroups names the default groups of a cluster that has too many groups for the choice to be obvious.
func explainDefaultGroups(a *command.App, l *layout.Layout) {
	const obvious = 3
	if len(l.DefaultGroups)+len(l.UnusedGroups()) > obvious {
		a.Message("the default groups are %s, so buckets without an erasure code get %d replicas; to choose other groups, set default_groups in the nodes file, or run foci layout groups later",
			layout.GroupList(l.DefaultGroups), len(l.DefaultGroups))
	}
}

// explainRedundancy warns if an automatic cluster starts with less redundancy than its operator may expect.
func explainRedundancy(a *command.App, l *layout.Layout) {
	if n := len(l.DefaultGroups); n < l.Automatic.Replicas {
		a.Message("each replica needs its own disk, so the cluster starts with %s, and grows to %d as you add disks", display.Plural(n, "replica"), l.Automatic.Replicas)
	}
	if p := l.DefaultErasure; p != nil && layout.RiskOf(p.Code) != "" {
		a.Message("%s", layout.RiskOf(p.Code))
	}
}
