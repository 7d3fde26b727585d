package clustercmd

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/localcluster"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/console"
	"github.com/foci-store/foci/internal/server/settings"
)

const upHelp = `Run a cluster on this machine for evaluation and testing, with one process per node. The first run
creates the cluster and its keys in --dir, and later runs reuse its data.

The command prints the S3 endpoint with a key pair, the link to a web console, and finally the line
"ready". With --json, the last line is {"event":"ready",…}. The command also selects a context with
administrator rights for your later commands.

To restart a node that has died, run foci serve --config DIR/NODE/foci.toml. Ctrl-C shuts the nodes down
within 20 s.

  # Run three nodes
  foci up
  # Run six nodes for erasure coding, with their own directory and ports
  foci up --nodes 6 --dir /tmp/six --port 2000
  # Run six nodes in three manual groups
  foci up --nodes 6 --groups 3
  # Run three nodes with two manual groups each
  foci up --nodes 3 --groups 6`

func upCommand(a *command.App) *cobra.Command {
	var l localcluster.Spec
	insecure := false
	respawn := false
	plainHTTP := false
	var web localConsole
	c := &cobra.Command{
		Use:     "up",
		Short:   "Run a local cluster, one process per node, until Ctrl-C",
		Long:    upHelp,
		PreRunE: requireServerPlatform,
		RunE: func(c *cobra.Command, _ []string) error {
			l.Key = !insecure
			if c.Flags().Changed("groups") && l.Groups == 0 {
				return command.Usagef("--groups 0: want 1 to %d; omit the flag for automatic placement", foci.MaxGroups)
			}
			if err := l.Validate(); err != nil {
				return command.Usage(err)
			}
			if web.listen != "" && console.CheckListen(web.listen, false) != nil {
				return command.Usagef("--console %.80q: want a loopback address with a port, such as %s; to serve other machines, run foci console with TLS", web.listen, defaultConsole)
			}
			var s3Flags []string
			if l.S3 != "" {
				s3Flags = append(s3Flags, "--s3-if-free", l.S3)
			}
			if c.Flags().Changed("plain-http") {
				s3Flags = append(s3Flags, "--plain-http="+strconv.FormatBool(plainHTTP))
			}
			return runUp(c.Context(), a, &l, s3Flags, respawn, &web)
		},
	}
	f := c.Flags()
	f.IntVar(&l.Nodes, "nodes", 3, "number of nodes")
	f.IntVar(&l.Groups, "groups", 0, "number of manual groups; nodes are assigned round-robin (default: automatic placement)")
	f.IntVar(&l.Replicas, "replicas", 0, "number of replicas in a new cluster; with --groups, the other groups store only the buckets that name them (default: 3, or all of up to five groups)")
	f.IntVar(&l.Port, "port", 1025, "port of the first node; the other nodes use the following ports")
	f.StringVar(&l.Dir, "dir", defaultDir, "directory of the cluster")
	f.StringVar(&l.Cluster, "cluster", settings.DefaultCluster, "name of the cluster")
	f.StringVar(&l.S3, "s3", "127.0.0.1:9000", "IP:port at which the first node serves S3, if the port is free; \"\" disables S3")
	f.BoolVar(&plainHTTP, "plain-http", false, "serve S3 without HTTPS even beyond loopback; the nodes remember the choice, and =false reverts it")
	f.StringVar(&web.listen, "console", defaultConsole, "loopback IP:port of the web console; a free port is used if this one is taken, and \"\" disables the console")
	f.BoolVar(&insecure, "insecure", false, "create the cluster without a key; any user of this machine can read, write and join it")
	f.BoolVar(&respawn, "respawn", false, "restart a node when it dies")
	return c
}

func downCommand(a *command.App) *cobra.Command {
	dir := ""
	c := &cobra.Command{
		Use:   "down",
		Short: "Stop a local cluster that foci up started",
		Long: `Stop the cluster that foci up is running in --dir, and wait until its nodes have exited. The data is
kept, and foci up starts the cluster again.

  # Stop the cluster in /tmp/six
  foci down --dir /tmp/six`,
		PreRunE: requireServerPlatform,
		RunE: func(c *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(c.Context(), command.UpGrace+command.ExitGrace)
			defer cancel()
			return localcluster.Down(ctx, dir)
		},
	}
	c.Flags().StringVar(&dir, "dir", defaultDir, "directory of the cluster")
	return c
}

// defaultDir is the directory of a local cluster.
const defaultDir = "foci-data"

func runUp(ctx context.Context, a *command.App, l *localcluster.Spec, s3Flags []string, respawn bool, web *localConsole) error {
	a.SetGrace(command.UpGrace)
	if err := makeOutputPrivate(a); err != nil {
		return err
	}
	a.Stderr = &lockedWriter{w: a.Stderr}
	r := localcluster.Runner{
		Respawn: respawn, Command: func(n localcluster.Node) *exec.Cmd { return serveProcess(n, s3Flags) },
		OnEvent: func(e localcluster.Event) error {
			if e.Kind != localcluster.Ready {
				return localEvent(a, e, respawn)
			}
			link, err := web.start(ctx, l, e)
			if err != nil {
				a.Message("the cluster runs without a web console: %v", err)
			}
			return printReady(a, l, e, link)
		},
		OnLine: func(n localcluster.Node, line string) { a.ChildLine(n.Name, line) },
	}
	err := r.Run(ctx, l)
	if closeErr := web.close(ctx); closeErr != nil {
		a.Message("the web console stopped early: %v", closeErr)
	}
	return err
}

// serveProcess returns the command that runs this binary as foci serve for n. The first node also
// gets the flags for its S3 gateway.
func serveProcess(n localcluster.Node, s3Flags []string) *exec.Cmd {
	self, err := os.Executable()
	if err != nil {
		self = os.Args[0]
	}
	cmd := exec.Command(self, "serve", "--json", "--stop-at-eof", "--config", filepath.Join(n.Dir, settings.File))
	if n.IsFirst {
		cmd.Args = append(cmd.Args, s3Flags...)
	}
	cmd.Env = append(os.Environ(), gomaxprocs(os.Getenv("GOMAXPROCS")))
	return cmd
}

// gomaxprocs returns the GOMAXPROCS setting for a local node: the given value, or half of the
// machine's CPUs. The nodes share the CPUs, and idle Go threads spin while they look for work,
// which would take CPU time from the busy threads of other nodes.
func gomaxprocs(given string) string {
	if given == "" {
		given = strconv.Itoa(max(1, runtime.NumCPU()/2))
	}
	return "GOMAXPROCS=" + given
}

// readyEvent is the output of foci up --json once all nodes are serving.
type readyEvent struct {
	Event   string              `json:"event"`
	Nodes   []localcluster.Node `json:"nodes"`
	Context string              `json:"context,omitempty"` // name of the context that was selected
	S3      *s3Access           `json:"s3,omitempty"`      // nil if no node serves S3
	Console string              `json:"console,omitempty"` // link to the web console; empty if there is none
}

// childEvent is the output of foci up --json when a node exits or restarts.
type childEvent struct {
	Event  string `json:"event"`
	Node   string `json:"node"`
	PID    int    `json:"pid"`
	Reason string `json:"reason,omitempty"`
}

// localEvent prints the failure, removal, exit or restart of a node of a local cluster.
func localEvent(a *command.App, e localcluster.Event, respawns bool) error {
	if e.Kind == localcluster.Failed {
		a.Message("%v", e.Err)
		return nil
	}
	n := e.Nodes[0]
	if e.Kind == localcluster.Removed {
		a.Message("node %s has been removed from the cluster, and is not started", n.Name)
		return nil
	}
	line := childEvent{Event: e.Kind, Node: n.Name, PID: n.PID}
	if e.Kind == localcluster.Exit {
		line.Reason = localcluster.Reason(e.Err)
	}
	return a.Print(line, func() error {
		switch {
		case e.Kind == localcluster.Respawn:
			a.Message("node %s started again, pid %d", n.Name, n.PID)
		case respawns:
			a.Message("node %s (pid %d) died: %s", n.Name, n.PID, line.Reason)
		default:
			a.Message("node %s (pid %d) died: %s (restart it with foci serve --config %s)", n.Name, n.PID, line.Reason, relativePath(filepath.Join(n.Dir, settings.File)))
		}
		return nil
	})
}

// printReady prints the node table, the S3 settings, the link to the console and the final "ready" line.
func printReady(a *command.App, l *localcluster.Spec, e localcluster.Event, link string) error {
	switch {
	case !l.Key:
		a.Message("this cluster has no key: every user of this machine can join it, and read and write all objects; to create a cluster with a key, use a new --dir without --insecure")
	case e.ContextErr != nil:
		a.Message("cannot save a context for this cluster (%v): connect with -R %s --credential %s", e.ContextErr, e.Nodes[0].Addr.HostPort(), l.AdminCredential())
	}
	access := s3Of(l, e.Nodes)
	return a.Print(readyEvent{e.Kind, e.Nodes, e.Context, access, link}, func() error {
		rows := make([][]string, len(e.Nodes))
		for i, n := range e.Nodes {
			groups := "auto"
			if n.Group != 0 {
				groups = layout.GroupList(append([]foci.Group{n.Group}, n.MoreGroups...))
			}
			rows[i] = []string{n.Name, strconv.Itoa(n.PID), n.Addr.String(), groups, relativePath(n.Dir)}
		}
		if err := a.Table("NODE PID ADDRESS GROUP DIRECTORY", rows); err != nil {
			return err
		}
		if err := printS3(a, access, l.S3); err != nil {
			return err
		}
		if link != "" {
			if err := a.Line("Console: %s", link); err != nil {
				return err
			}
		}
		if e.ContextErr == nil {
			err := errors.Join(a.Line("Context %s is selected. In another terminal, try", e.Context), a.Line("  echo hello | foci put docs/hello.txt"))
			if err != nil {
				return err
			}
		}
		return a.Line("ready")
	})
}

// relativePath returns path relative to the working directory if it is inside that directory, and
// unchanged otherwise.
func relativePath(path string) string {
	if here, err := os.Getwd(); err == nil {
		if rel, err := filepath.Rel(here, path); err == nil && filepath.IsLocal(rel) {
			return rel
		}
	}
	return path
}

// lockedWriter serializes the writes of several children.
type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer // guarded by mu
}

func (l *lockedWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(b)
}
