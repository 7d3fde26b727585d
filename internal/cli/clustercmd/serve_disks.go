package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/server"
)

const serveDisksHelp = `Store data on the given disks, and serve S3 on port 9000 and the console on port 9001. Each DISK is an
empty directory on its own disk. The first start creates a cluster, and chooses a redundancy that suits
the disks. To add a disk, name it at the next start. Without DISK, the command runs the node that
foci.toml describes; see foci help settings.

The node listens only on loopback until you give --addr. S3 then serves HTTPS; see foci help s3-ca.

The first start prints where the keys are. Keep a copy of cluster.key on another machine. With that file
and the disks, foci serve restores the cluster on a new machine.

  # Try Foci on a laptop
  foci serve ~/data
  # Serve from four disks, to all machines that can reach this one
  foci serve /disk{1...4} --addr 0.0.0.0
  # Serve at a fixed address, with your own certificate
  foci serve /disk1 /disk2 --addr 10.0.0.17 --cert s3.pem --cert-key s3.key
  # Join that machine, and paste the secret that foci invite has printed there
  foci serve /disk1 /disk2 --join 10.0.0.17 --secret -
  # Continue on a new machine with the old disks
  foci serve /mnt/a /mnt/b /mnt/c /mnt/d --key cluster.key
  # Continue with the old disks, although cluster.key is lost
  foci serve /mnt/a /mnt/b /mnt/c /mnt/d --adopt
  # Run the node that a configuration file describes
  foci serve --config /etc/foci.toml
  # Run an S3 gateway that stores no data
  foci serve --role client --dir gate --key cluster.key --addr 10.0.0.30:1025:2-0 --seed 10.0.0.17 --s3 :9000`

// figuresWait limits how long the startup message waits for the figure of the usable space.
const figuresWait = 3 * time.Second

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func askSystemDisk(ctx context.Context, a *command.App, dir, where string) error {
	a.Message("%s %s; if a disk should be mounted there, answer no", command.Printable(dir), where)
	return a.Confirm(ctx, "Foci will keep only one copy of the data; use this only for a trial")
}

// announce reports that the node is ready. For a node with named disks, it adds what a new operator needs to know. The
// output may go to a service's log, so it names the files of the secrets and never their content.
func announce(ctx context.Context, a *command.App, s *server.Server) error {
	c, n, start := s.Settings(), s.Node(), s.DiskStart()
	if start == nil {
		return printServing(a, s)
	}
	for _, why := range start.Unused {
		a.Message("a disk is not used: %v", why)
	}
	if start.HasAdopted {
		explainAdoption(ctx, a, n, start.KeyFile)
	}
	contextAdvice := "to direct foci commands to this cluster, run: " + start.ContextCommand
	if a.JSON {
		if start.ContextCommand != "" {
			a.Message("%s", contextAdvice)
		}
		return printServing(a, s)
	}
	rows := append([][2]string{{"S3", cmp.Or(s.S3URL(), "off")}}, describeCA(s)...)
	rows = append(rows, [2]string{"console", cmp.Or(s.ConsoleURL(), "off")})
	if start.UserKeysFile != "" {
		rows = append(rows, [2]string{"keys", "the keys for S3 and the console are in " + start.UserKeysFile})
	} else {
		rows = append(rows, [2]string{"keys", "use the cluster's existing keys for S3 and the console, or create keys with foci user add"})
	}
	if start.ContextCommand != "" {
		rows = append(rows, [2]string{"commands", contextAdvice})
	}
	rows = append(rows, describeSafety(ctx, n)...)
	if key := n.Layout().DefaultEncryption; key != "" {
		rows = append(rows, [2]string{"encryption", "buckets are encrypted by default, under master key " + key})
	} else if c.Encryption.MasterKeyFile != "" {
		rows = append(rows, [2]string{"encryption", "buckets are not encrypted by default; to change that, run: foci master-key default"})
	}
	if start.IsFounder {
		saved := slices.DeleteFunc([]string{start.KeyFile, c.Encryption.MasterKeyFile, start.UserKeysFile}, func(path string) bool { return path == "" })
		rows = append(rows, [2]string{"SAVE", "keep a copy of " + strings.Join(saved, " and ") + " on another machine; the disks hold no key"})
	}
	rows = append(rows, describeRecoveryKey(n.Layout(), filepath.Dir(start.KeyFile))...)
	return cmp.Or(printRows(a, rows), a.Line("node %s serves at %s; foci status shows its health", c.Name, s.Addr()))
}

func printRows(a *command.App, rows [][2]string) (err error) {
	for _, row := range rows {
		err = cmp.Or(err, a.Line("%-14s %s", row[0], row[1]))
	}
	return err
}

// describeCA tells S3 clients how to trust the certificates that the node issues. It returns nil if the node issues none.
func describeCA(s *server.Server) [][2]string {
	path, err := s.S3CA()
	if path == "" {
		return nil
	}
	rows := [][2]string{
		{"certificate", "copy " + path + " to each S3 client, which must trust it"},
		{"", "for aws, set AWS_CA_BUNDLE=" + path + "; for other clients, see foci help s3-ca"},
	}
	if err != nil {
		rows = append(rows, [2]string{"WARNING", "S3 clients cannot connect yet: " + err.Error()})
	}
	return rows
}

// describeSafety returns the usable space, and the failures that new buckets survive.
func describeSafety(ctx context.Context, n *node.Node) [][2]string {
	own := client.Hosted(n.Peer())
	defer own.Close() // The node's peer stays open.
	o, err := doctor.Observe(ctx, own, doctor.Options{Wait: figuresWait, Figures: true})
	if err != nil || !o.Snapshot.IsAutomatic() {
		return nil
	}
	l, s := o.Snapshot, o.Summarize(new(doctor.Diagnosis))
	newBuckets := *cmp.Or(l.DefaultErasure, &layout.Placement{Groups: l.GroupsOf("")})
	space := fmt.Sprintf("%s on %s", topology.RedundancyText(newBuckets), display.Plural(s.Disks.Total, "disk"))
	if room := s.Capacity.Room; room != nil {
		space = fmt.Sprintf("%v usable, %v free, with %s", display.Size(room.Total), display.Size(room.Free), space)
	}
	if !newBuckets.IsCoded() && len(newBuckets.Groups) < l.Automatic.Replicas {
		space += fmt.Sprintf("; the number of replicas rises to %d when there are enough disks", l.Automatic.Replicas)
	}
	if s.Disks.Up < s.Disks.Total {
		return [][2]string{{"space", space}, {"WARNING", fmt.Sprintf("only %d of %d disks are in service; run foci doctor", s.Disks.Up, s.Disks.Total)}}
	}
	h := layout.Health{Places: l.RecordedPlaces(), Disks: o.FailureDomains()}
	t := newBuckets.ToleranceOn(l.Ring, h).Min(l.Tolerance(l.GroupsOf(""), h))
	rows := [][2]string{{"space", space}, {"keeps serving", through(t.Disks, t.Machines)}, {"keeps data", through(t.DataDisks, t.DataMachines)}}
	if !isSettled(l) {
		rows = append(rows, [2]string{"note", "data may still move to new disks; foci status then shows the final figures"})
	}
	if s.Disks.Total == 2 && l.Automatic.Replicas > 1 {
		rows = append(rows, [2]string{"note", "two copies stop serving when one is gone; if it is gone for good, run foci survive to continue on the other copy"})
	}
	for _, f := range doctor.Hardware(l, o.Nodes) {
		if f.ApplyAcceptance(l.Layout); !f.Accepted {
			rows = append(rows, [2]string{map[bool]string{true: "note", false: "WARNING"}[f.IsNote()], command.Printable(f.Thing + ": " + f.Why)})
		}
	}
	return rows
}

// isSettled reports whether every disk holds data, and no data is moving.
func isSettled(l *layout.Snapshot) bool {
	holders := map[foci.BackendID]bool{}
	for _, b := range l.Backends {
		holders[b.DiskID()] = holders[b.DiskID()] || len(b.Points) > 0
	}
	for _, holds := range holders {
		if !holds {
			return false
		}
	}
	return len(l.Moves) == 0 && l.Regroup == nil
}

func through(disks, machines int) string {
	switch {
	case disks <= 0:
		return "through no failure"
	case machines <= 0:
		return "through the failure of " + display.Plural(disks, "disk")
	}
	return "through the failure of " + display.Plural(disks, "disk") + " or " + display.Plural(machines, "machine")
}
