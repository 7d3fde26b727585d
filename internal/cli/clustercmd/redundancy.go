package clustercmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
)

const redundancyHelp = `Change the redundancy of the whole cluster: of new buckets, and of the existing buckets and file systems.
Give a number of replicas, or an erasure code such as 4+2. Without an argument, the command shows the
present default, and the redundancy that suits the disks.

The command converts one bucket after another, while reads and writes continue. It skips the buckets that
have their own number of replicas or their own groups. Between two erasure codes, a bucket is temporarily
stored as replicas, which need free space. If the command is interrupted, run it again.

  # Show the default
  foci redundancy
  # Use the space of six disks better
  foci redundancy 4+2
  # Keep three copies, one on each of three machines
  foci redundancy 3`

func redundancyCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{
		Use: "redundancy [REPLICAS|CODE]", Short: "Show or change the replicas or erasure code of all data", Long: redundancyHelp,
		Args: command.UsageArgs(cobra.MaximumNArgs(1)),
	}
	yes := c.Flags().Bool("yes", false, "skip the confirmation prompt")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		change := redundancyChange{a: a, remote: &r, isConfirmed: *yes}
		if len(args) > 0 {
			if change.to, err = topology.ParseRedundancy(args[0]); err != nil {
				return command.Usage(err)
			}
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			change.cl = cl
			if !change.layout().IsAutomatic() {
				return &foci.Error{Kind: foci.Invalid, Msg: "the cluster has groups", Fix: "use foci layout groups and foci bucket set, or switch with foci layout placement automatic"}
			}
			if len(args) > 0 {
				if err := change.run(ctx); err != nil {
					return err
				}
			}
			return showRedundancy(a, change.layout())
		})
	}
	r.Add(a, c)
	return c
}

func showRedundancy(a *command.App, l *layout.Layout) error {
	now := topology.RedundancyOf(l)
	suited, benefit := topology.RedundancyAdvice(l)
	if benefit == "" {
		suited = now
	}
	return a.Print(map[string]string{"redundancy": now.String(), "suited": suited.String()}, func() error {
		if benefit == "" {
			return a.Line("the default is %s", now.Describe())
		}
		return a.Line("the default is %s; run foci redundancy %v to %s", now.Describe(), suited, benefit)
	})
}

// redundancyChange is one run of foci redundancy. Each step does nothing if an earlier run has done its work.
type redundancyChange struct {
	a           *command.App
	remote      *command.Remote
	cl          *client.Client
	to          topology.Redundancy
	isConfirmed bool
}

func (c *redundancyChange) layout() *layout.Layout { return peer.Of(c.cl).Layout().Layout }

// run turns the old default code off first, so that no new bucket gets that code during the conversions. A conversion
// needs room for the replicas, so run lowers the number of replicas before the conversions, and raises it after them.
func (c *redundancyChange) run(ctx context.Context) error {
	if err := c.confirm(ctx); err != nil {
		return err
	}
	if err := c.setDefaultCode(ctx, client.ErasureOff); err != nil {
		return err
	}
	if c.to.Replicas < c.layout().Automatic.Replicas {
		if err := c.request(ctx, bucketcmd.GroupRequest{Replicas: bucketcmd.Replicas(c.to.Replicas)}); err != nil {
			return err
		}
	}
	if err := c.convertBuckets(ctx); err != nil {
		return err
	}
	if err := c.request(ctx, bucketcmd.GroupRequest{Replicas: bucketcmd.Replicas(c.to.Replicas)}); err != nil || !c.to.IsCoded() {
		return err
	}
	if err := c.setDefaultCode(ctx, c.to.String()); err != nil {
		return err
	}
	return c.convertBuckets(ctx) // Clients may have created buckets meanwhile.
}

func (c *redundancyChange) confirm(ctx context.Context) error {
	if c.to.IsCoded() {
		if _, err := c.layout().GroupsFor(c.to.Code.Shards(), nil); err != nil {
			return err
		}
	}
	buckets, err := c.unconverted(ctx)
	if err != nil || c.isConfirmed {
		return err
	}
	var names []string
	for _, b := range buckets {
		names = append(names, b.Name)
	}
	warning := fmt.Sprintf("this changes the default from %s to %s, and converts %s", topology.RedundancyOf(c.layout()).Describe(), c.to.Describe(), display.Plural(len(names), "bucket"))
	if len(names) > 0 {
		warning += " (" + strings.Join(topology.FirstOf(names, 8), ", ") + ")"
	}
	if !c.to.IsCoded() && c.to.Replicas < 3 || c.to.Code.Parity == 1 {
		warning += "; two failed disks then lose data"
	}
	if !c.a.Interactive() {
		return command.Usagef("%s; pass --yes to confirm", warning)
	}
	return c.a.Confirm(ctx, warning)
}

func (c *redundancyChange) setDefaultCode(ctx context.Context, code string) error {
	if now := c.cl.DefaultErasure(); now == nil && code == client.ErasureOff || now != nil && now.Code == c.to.String() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.remote.Timeout)
	defer cancel()
	return c.cl.SetDefaultErasure(ctx, code, nil, client.GroupOptions{AcceptLowerRedundancy: true, AcceptMoreReplicas: true, Why: command.Invocation()})
}

// unconverted returns the buckets that follow the default, and do not have the wanted code.
func (c *redundancyChange) unconverted(ctx context.Context) (all []client.Bucket, err error) {
	for b, err := range c.cl.Session(client.SessionOptions{}).Buckets(ctx) {
		switch e := b.Erasure; {
		case err != nil:
			return nil, err
		case !b.Automatic, b.Export != nil, b.FixedReplicas && e == nil:
		case e == nil && !c.to.IsCoded(), e != nil && e.Code == c.to.String() && e.State == "coding":
		default:
			all = append(all, b)
		}
	}
	return all, nil
}

func (c *redundancyChange) convertBuckets(ctx context.Context) error {
	buckets, err := c.unconverted(ctx)
	if err != nil {
		return err
	}
	for _, b := range buckets {
		var codes []string
		if e := b.Erasure; e != nil && (e.Code != c.to.String() || e.State != "growing") {
			codes = append(codes, client.ErasureOff)
		}
		if c.to.IsCoded() {
			codes = append(codes, c.to.String())
		}
		for _, code := range codes {
			if err := c.request(ctx, bucketcmd.GroupRequest{Bucket: b.Name, Erasure: code}); err != nil {
				return err
			}
		}
	}
	return nil
}

// request makes one change, and waits until it has finished. It first waits for a running change, which would refuse the request.
func (c *redundancyChange) request(ctx context.Context, q bucketcmd.GroupRequest) error {
	q.Yes, q.Wait = true, true
	if c.layout().Regroup != nil {
		c.a.Message("waiting for the running change of redundancy; foci layout groups shows its progress")
	}
	for c.layout().Regroup != nil {
		if !wait.For(ctx, time.Second/4) {
			return context.Cause(ctx)
		}
	}
	return q.Run(ctx, c.a, c.remote)
}
