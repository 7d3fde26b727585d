package clustercmd

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/server"
	"github.com/foci-store/foci/internal/server/container"
)

const containerHelp = `Run one node with S3 on port 9000 and the console on port 9001. This is the default command of the
container image. On an empty volume, the node creates a new cluster, or joins the cluster that
FOCI_JOIN names. If the volume has a foci.toml, the command runs foci serve with that file instead.

Environment variables configure the node. With the suffix _FILE, each names a file with the value.

  FOCI_ACCESS_KEY    name of a user with all rights; a new cluster needs one
  FOCI_SECRET_KEY    secret of that user, 8 to 128 characters
  FOCI_BUCKETS       buckets to create, separated by commas
  FOCI_COMPRESS      default compression of new buckets: on, off or all (default: unchanged)
  FOCI_DISKS         directories for the data, one for each disk, such as /disk1,/disk2 (default: the volume)
  FOCI_REDUNDANCY    replicas or code of a new cluster with FOCI_DISKS, such as 3 or 4+2
  FOCI_ALLOW_SYSTEM_DISK  true allows temporary storage, and FOCI_DISKS on the disk of the keys or of /
  FOCI_PLAIN_HTTP    true serves S3 without HTTPS (default: the node's last choice, or else false)
  FOCI_S3_NAMES      host names and IP addresses at which S3 clients reach the container, for its certificate
  FOCI_SETTINGS      further lines for foci.toml; see foci help settings
  FOCI_ADDRESS       host or host:port at which other nodes reach this node (default: the host name)
  FOCI_NODE_NAME     name of a new node (default: the host name)
  FOCI_JOIN          addresses of other nodes, separated by commas
  FOCI_JOIN_SECRET   secret from foci invite on the node that FOCI_JOIN names
  FOCI_CLUSTER_KEY   content of cluster.key; joins without a secret, or restores a node from FOCI_DISKS
  FOCI_ADOPT         true lets a single node with FOCI_DISKS replace its lost cluster key; see foci help serve
  FOCI_INDEX_DIR     volume on an SSD for the index, such as /var/lib/foci-index (default: none)
  FOCI_DISK_LIMIT    how much of the volume the node may use, such as 500GB (default: all of it)
  FOCI_GROUP         group of a new node; gives a new cluster manual placement (default: none)
  FOCI_MACHINE       name of the machine that runs the container (default: from the kernel's boot ID)
  FOCI_ZONE          name of that machine's rack or site

A new node needs a named volume or a directory of the host at --dir. S3 clients must trust the file that
foci s3-ca prints. A changed access key replaces the former user.

  # Run a single node
  FOCI_ACCESS_KEY=admin FOCI_SECRET_KEY_FILE=secret foci container --dir data
  # Add a node, which becomes a second replica
  FOCI_JOIN=10.0.0.17 FOCI_ADDRESS=10.0.0.18 FOCI_CLUSTER_KEY_FILE=cluster.key foci container --dir data`

func containerCommand(a *command.App) *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use:   "container",
		Short: "Run one node that environment variables configure",
		Long:  containerHelp,

		PreRunE: requireServerPlatform,
		RunE:    func(c *cobra.Command, _ []string) error { return runContainer(c.Context(), a, dir) },
	}
	c.Flags().StringVar(&dir, "dir", container.SystemDir, "directory that holds the node's keys, layout and data")
	return c
}

func runContainer(ctx context.Context, a *command.App, dir string) error {
	p := serverProcess{app: a}
	return p.run(ctx, func(ctx context.Context, cfg server.Config) (*server.Server, error) {
		return server.StartContainer(ctx, cfg, dir)
	})
}

func podCommand(a *command.App) *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use:   "pod",
		Short: "Run the node of a pod of the Helm chart",
		Long: `Run the node of a pod of the Helm chart, which describes the release in environment variables.

The pods create the cluster's keys and layout at their first start, and keep the keys in a Secret. A
pod that is added later adds its node to the layout. A pod that stops because replicas was lowered
first moves its data to the remaining pods. A pod that the cluster cannot spare keeps running after
SIGTERM, for at most the chart's holdSeconds.

  # Run the node, as the chart's StatefulSet does
  foci pod --dir=/var/lib/foci`,

		PreRunE: requireServerPlatform,
		RunE:    func(c *cobra.Command, _ []string) error { return runPod(c.Context(), a, dir) },
	}
	c.Flags().StringVar(&dir, "dir", container.SystemDir, "directory that holds the node's keys, layout and data")
	c.AddCommand(podPrepareUpgrade(a))
	return c
}

func podPrepareUpgrade(a *command.App) *cobra.Command {
	var replicas int
	c := &cobra.Command{
		Use:   "prepare-upgrade --replicas N",
		Short: "Prepare the pods of the Helm chart for a new protocol",
		Long: `Prepare the pods of the Helm chart for an upgrade. If the pods speak another protocol, the command fails
while a writable mount is connected, and otherwise suspends healing for 30 minutes. It uses the foci
command of an old pod for both steps.

  # Prepare three pods, as the chart's pre-upgrade hook does
  foci pod prepare-upgrade --replicas 3`,
		Args: command.UsageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			return container.PrepareUpgrade(c.Context(), replicas, os.Getenv, a.Stderr)
		},
	}
	c.Flags().IntVar(&replicas, "replicas", 0, "number of pods after the upgrade")
	return c
}

// runPod runs a pod's node. A signal stops the node only after the pod has drained.
func runPod(ctx context.Context, a *command.App, dir string) error {
	a.KeepSignals.Store(true) // A kubelet that restarts may send SIGTERM again, which must not end the draining.
	p := serverProcess{app: a, drains: true}
	return p.run(ctx, func(ctx context.Context, cfg server.Config) (*server.Server, error) {
		return server.StartPod(ctx, cfg, dir)
	})
}
