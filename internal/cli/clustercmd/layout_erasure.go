package clustercmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
)

const layoutErasureHelp = `Set the erasure code of new buckets, or turn that default off. Without CODE, the command shows the
default. It applies to every new bucket and file system, unless the request names replicas, other
groups or --erasure off.

Existing buckets do not change; convert them with foci redundancy or foci bucket set --erasure.
The users and the settings are always replicated. With automatic
placement, the default replicas therefore rise until they survive as many failures as the code, for
example to five for 4+2. The command shows the effect and asks for confirmation. With a wide code,
such as 8+4, the existing buckets keep their number of replicas.

Changing the default needs an administrator credential.

  # Store new buckets as four data shards and two parity shards
  foci layout erasure 4+2
  # Do the same in a manual cluster
  foci layout erasure 4+2 --groups 1,2,3,4,5,6
  # Replicate new buckets again
  foci layout erasure off`

func layoutErasure(a *command.App) *cobra.Command {
	var e bucketcmd.ErasureFlags
	c := &cobra.Command{Use: "erasure [CODE]", Short: "Show or set the erasure code of new buckets", Long: layoutErasureHelp, Args: command.UsageArgs(cobra.MaximumNArgs(1))}
	numbers := c.Flags().UintSlice("groups", nil, "one group for each shard, such as 1,2,3,4,5,6 (default: all groups if their number fits, or else the default groups)")
	c.Flags().BoolVar(&e.Yes, "yes", false, "accept more default replicas, or the risk of a code with one parity shard, without a prompt")
	dryRun := c.Flags().Bool("dry-run", false, "show the space and the tolerance of new buckets, and change nothing")
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		groups, err := bucketcmd.ParseGroups(*numbers)
		switch {
		case err != nil:
		case len(args) > 0:
			if e.Code, err = args[0], bucketcmd.CheckErasure(args[0]); err == nil && !*dryRun {
				err = e.Confirm(c.Context(), a)
			}
		case len(groups) > 0 || e.Yes || *dryRun:
			err = command.Usagef("--groups, --dry-run and --yes need a code, such as 4+2")
		}
		if err != nil {
			return err
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			if e.Code == "" {
				return showDefaultErasure(a, bucketlayout.DefaultErasureOf(cl), peer.Of(cl).Layout().IsAutomatic(), false)
			}
			return setDefaultErasure(ctx, a, r, cl, &e, groups, *dryRun)
		})
	})
}

func setDefaultErasure(ctx context.Context, a *command.App, r *command.Remote, cl *client.Client, e *bucketcmd.ErasureFlags, groups []foci.Group, dryRun bool) error {
	parsed, err := layout.ParseErasure(e.Code)
	if err != nil {
		return err
	}
	l := peer.Of(cl).Layout()
	raises := l.IsAutomatic() && e.Code != client.ErasureOff && layout.ReplicasFor(*parsed) > l.Automatic.Replicas
	send := func(dryRun bool) error {
		ctx, cancel := context.WithTimeout(ctx, r.Timeout)
		defer cancel()
		o := bucketlayout.GroupOptions{DryRun: dryRun, AcceptLowerRedundancy: true, AcceptMoreReplicas: raises, Why: command.Invocation()}
		return bucketlayout.SetDefaultErasure(ctx, cl, e.Code, groups, o)
	}
	if raises || parsed.IsWide() {
		if err := send(true); err != nil {
			return err
		}
		if parsed.IsWide() {
			err = prepareWideDefault(ctx, a, r, cl, layout.Placement{Code: *parsed, Groups: groups}, e.Yes, dryRun)
		} else {
			err = confirmMoreReplicas(ctx, a, r, cl, layout.ReplicasFor(*parsed), e.Yes || dryRun)
		}
		if err != nil {
			return err
		}
	}
	if err := send(dryRun); err != nil {
		return err
	}
	if e.Code == client.ErasureOff {
		return showDefaultErasure(a, nil, false, dryRun)
	}
	if groups, err = defaultCodeGroups(cl, layout.Placement{Code: *parsed, Groups: groups}); err != nil {
		return err
	}
	d := &bucketlayout.DefaultErasure{Code: parsed.String(), Groups: slices.Sorted(slices.Values(groups))}
	// prepareWideDefault has shown the figures of a wide code. If the default replicas rise, the figures would be outdated.
	if !raises && !parsed.IsWide() {
		defer bucketcmd.ExplainPlacement(ctx, a, cl, &client.Bucket{Groups: d.Groups, Erasure: &client.BucketErasure{Code: d.Code, State: "coding"}})
	} else if raises && !dryRun {
		a.Message("the added default replicas are copied in the background; follow them with foci layout placement --wait")
	}
	return showDefaultErasure(a, d, l.IsAutomatic(), dryRun)
}

// defaultCodeGroups returns the groups that the request names, or else chooses groups for the code.
func defaultCodeGroups(cl *client.Client, p layout.Placement) ([]foci.Group, error) {
	switch l := peer.Of(cl).Layout(); {
	case len(p.Groups) > 0:
		return p.Groups, nil
	case l.IsAutomatic():
		return l.GroupsFor(p.Code.Shards(), nil)
	default:
		return l.GroupsForCode(p.Code, l.DefaultGroups), nil
	}
}

// confirmMoreReplicas is for a default erasure code that needs a higher default number of replicas. It shows the effect
// of that increase, and asks for confirmation.
func confirmMoreReplicas(ctx context.Context, a *command.App, r *command.Remote, cl *client.Client, replicas int, isConfirmed bool) error {
	planning, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	plan, err := bucketlayout.SetReplicas(planning, cl, "", replicas, bucketlayout.GroupOptions{DryRun: true})
	if err == nil && !a.JSON {
		err = bucketcmd.PrintAutomaticPlan(a, plan, 0, true)
	}
	notice := fmt.Sprintf("users and settings need %d replicas to survive as many failures as this code, and all buckets with the default replicas get that number too", replicas)
	switch {
	case err != nil:
		return err
	case !plan.Fits:
		return bucketcmd.ErrNoSpace
	}
	return confirmGrowth(ctx, a, notice, len(plan.From), len(plan.Target), isConfirmed)
}

// prepareWideDefault shows the fault tolerance of a wide code, which may be lower than the present tolerance, and asks
// for confirmation. If the default number of replicas has to rise, it pins the existing buckets to their present number
// of replicas.
func prepareWideDefault(ctx context.Context, a *command.App, r *command.Remote, cl *client.Client, p layout.Placement, isConfirmed, dryRun bool) (err error) {
	if p.Groups, err = defaultCodeGroups(cl, p); err != nil {
		return err
	}
	for _, text := range topology.DescribePlacement(ctx, cl, "", p) {
		a.Message("%s", text)
	}
	l, notice := peer.Of(cl).Layout(), "new buckets get the wide code "+p.Code.String()
	present, replicas := len(l.TargetOf("").Groups), layout.ReplicasFor(p.Code)
	if !l.IsAutomatic() || replicas <= l.Automatic.Replicas {
		return confirmGrowth(ctx, a, notice, present, present, isConfirmed || dryRun)
	}
	notice += fmt.Sprintf("; users and settings need %d replicas; the existing replicated buckets keep %d until you convert them with foci bucket set", replicas, present)
	if err := confirmGrowth(ctx, a, notice, present, replicas, isConfirmed || dryRun); err != nil || dryRun {
		return err
	}
	for b, err := range cl.Session(client.SessionOptions{}).Buckets(ctx) {
		if l := peer.Of(cl).Layout(); err == nil && l.MovesWith(b.Name, "") && l.Buckets[b.Name].Export == nil {
			one, cancel := context.WithTimeout(ctx, r.Timeout)
			_, err = bucketlayout.SetReplicas(one, cl, b.Name, present, bucketlayout.GroupOptions{Why: command.Invocation()})
			cancel()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// confirmGrowth asks for confirmation of a change that may raise the default replicas.
func confirmGrowth(ctx context.Context, a *command.App, notice string, before, after int, isConfirmed bool) error {
	if warning := topology.GrowthWarning(before, after); warning != "" {
		notice += "; " + warning
	}
	return a.Consent(ctx, isConfirmed, notice)
}

// showDefaultErasure prints the default code in the form that --json selects.
func showDefaultErasure(a *command.App, d *bucketlayout.DefaultErasure, isAutomatic, dryRun bool) error {
	if dryRun {
		a.Message("this is a preview, and nothing was changed")
	}
	return a.Print(struct {
		DefaultErasure *bucketlayout.DefaultErasure `json:"default_erasure"`
	}{d}, func() error { return printDefaultErasure(a, d, isAutomatic) })
}

func printDefaultErasure(a *command.App, d *bucketlayout.DefaultErasure, isAutomatic bool) error {
	if d == nil {
		return a.Line("new buckets are replicated")
	}
	if isAutomatic {
		return a.Line("new buckets get erasure code %s", d.Code)
	}
	return a.Line("new buckets get %s", layout.DescribeErasure(d.Code, d.Groups))
}
