package bucketcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// GroupRequest is a change of groups or a conversion as given on the command line.
type GroupRequest struct {
	Bucket                    string // Bucket is empty for the default groups.
	Groups                    []foci.Group
	Replicas                  Replicas
	Erasure                   string // Erasure is a code such as "4+2", "off", or empty.
	ErasureMinSize            int64  // ErasureMinSize is zero unless the request sets the bucket's minimum size.
	Cancel, DryRun, Yes, Wait bool
}

// AddFlags adds --dry-run, --yes and --wait to a command.
func (q *GroupRequest) AddFlags(c *cobra.Command) {
	f := c.Flags()
	f.BoolVar(&q.DryRun, "dry-run", false, "show the effect, and change nothing")
	f.BoolVar(&q.Yes, "yes", false, "skip the confirmation prompt")
	f.BoolVar(&q.Wait, "wait", false, "wait until the change has finished")
}

// SetGroups parses a list such as 1,2,3.
func (q *GroupRequest) SetGroups(list string) error {
	for text := range strings.SplitSeq(list, ",") {
		g, err := strconv.ParseUint(strings.TrimSpace(text), 10, 32)
		if err != nil || g == 0 {
			return command.Usagef("groups %.40q: want group numbers such as 1,2,3; run foci layout show to list the groups", list)
		}
		q.Groups = append(q.Groups, foci.Group(g))
	}
	return nil
}

// Run sends the request, asks for confirmation if the node demands it, and prints the result.
func (q *GroupRequest) Run(ctx context.Context, a *command.App, r *command.Remote) error {
	return r.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
		if q.ErasureMinSize != 0 && q.Erasure == "" {
			var err error
			if q.Erasure, err = presentCode(cl, q.Bucket); err != nil {
				return err
			}
		}
		send := func(dryRun, confirmed bool) (*report.GroupPlan, error) {
			ctx, cancel := context.WithTimeout(ctx, r.Timeout)
			defer cancel()
			o := bucketlayout.GroupOptions{DryRun: dryRun, AcceptLowerRedundancy: confirmed, ErasureMinSize: q.ErasureMinSize, Why: command.Invocation()}
			if q.Cancel {
				return bucketlayout.CancelGroupChange(ctx, cl, o)
			}
			if q.Replicas != 0 {
				return bucketlayout.SetReplicas(ctx, cl, q.Bucket, int(q.Replicas), o)
			}
			if q.Erasure != "" {
				return bucketlayout.SetErasure(ctx, cl, q.Bucket, q.Erasure, q.Groups, o)
			}
			return bucketlayout.ChangeGroups(ctx, cl, q.Bucket, q.Groups, o)
		}
		confirmed := q.Yes
		if !q.DryRun && !q.Yes {
			plan, err := send(true, false)
			if confirmed = err == nil && plan.LowersRedundancy && plan.Fits; confirmed {
				err = confirmLowerRedundancy(ctx, a, plan)
			}
			if err != nil {
				return err
			}
		}
		plan, err := send(q.DryRun, confirmed)
		if err != nil {
			return err
		}
		plan.Automatic = plan.Automatic && len(q.Groups) == 0
		return q.report(ctx, a, cl, plan)
	})
}

func confirmLowerRedundancy(ctx context.Context, a *command.App, p *report.GroupPlan) error {
	warning := fmt.Sprintf("changing %s from %s to %s lowers the redundancy: the result stays available through %s or %s",
		groupsLabel(p.Bucket), layout.GroupList(p.From), layout.GroupList(p.Target),
		command.Plural(max(p.After.Nodes, 0), "node failure"), command.Plural(max(p.After.Disks, 0), "disk failure"))
	if p.Erasure != "" || p.Automatic {
		change := "converting bucket " + p.Bucket + " to " + layout.DescribeErasure(p.Erasure, p.Target)
		if p.Automatic {
			change = "changing " + subjectOf(p.Bucket) + " to " + goalOf(p.Bucket, p.Erasure, p.Target)
		}
		warning = cmp.Or(riskOf(p.Erasure), fmt.Sprintf("%s lowers the redundancy: the result stays available through %s (now %d), and keeps its data through %s (now %d)",
			change, command.Plural(max(p.After.Nodes, 0), "node failure"), max(p.Before.Nodes, 0),
			command.Plural(max(p.After.DataNodes, 0), "node failure"), max(p.Before.DataNodes, 0)))
		if places := topology.PlacesWarning(p); places != "" {
			warning += "; " + places
		}
	}
	if !a.Interactive() {
		return command.Usagef("%s; pass --yes to confirm, or --dry-run to see the details", warning)
	}
	return a.Confirm(ctx, warning)
}

// ErrNoSpace is the error for a plan of an automatic cluster that does not fit.
var ErrNoSpace error = &foci.Error{Kind: foci.TooLarge, Msg: "too little space: the data does not fit on the disks", Fix: "free some space, or add disks"}

// report prints the plan, and waits for the change if --wait was given.
func (q *GroupRequest) report(ctx context.Context, a *command.App, cl *client.Client, p *report.GroupPlan) error {
	if err := a.Print(p, func() error { return q.printPlan(a, p) }); err != nil {
		return err
	}
	if int(q.Replicas) > len(p.Target) {
		a.Message("the cluster has too few disks for %d replicas, and adds the missing replicas when it gets more disks", q.Replicas)
	}
	if p.Unchanged && (p.Erasure == "" || !q.Wait || q.DryRun) { // A bucket that already has the requested code may still be shrinking its copies.
		return nil
	}
	for _, note := range planNotes(p) {
		a.Message("%s", note)
	}
	if p.LowersRedundancy && !q.DryRun && q.Yes {
		a.Message("the change lowers the redundancy")
	}
	switch {
	case !p.Fits && p.Automatic:
		return ErrNoSpace
	case !p.Fits:
		return &foci.Error{Kind: foci.TooLarge, Msg: "too little space: the data does not fit on the groups that would receive it", Fix: "free some space, or add backends to these groups"}
	case q.DryRun && p.LowersRedundancy:
		a.Message("the change lowers the redundancy, and needs confirmation")
	case q.DryRun:
	case q.Wait:
		return WaitForGroups(ctx, a, cl, p)
	case !a.JSON:
		a.Message("the change runs in the background; follow it with foci layout groups --wait")
	}
	return nil
}

func (q *GroupRequest) printPlan(a *command.App, p *report.GroupPlan) error {
	if p.Automatic {
		return PrintAutomaticPlan(a, p, q.ErasureMinSize, q.DryRun)
	}
	if q.ErasureMinSize != 0 {
		return printConversionPlan(a, p, q.ErasureMinSize, q.DryRun)
	}
	return printGroupPlan(a, p, q.DryRun)
}

// extendBucketSet adds --replicas, --groups, --erasure, --erasure-min-size and the flags of [GroupRequest.AddFlags] to foci bucket set. The command must
// already have its RunE and the flags of its other settings, but not the connection flags.
func (q *GroupRequest) extendBucketSet(c *cobra.Command, a *command.App, r *command.Remote) {
	f, setOthers := c.Flags(), c.RunE
	var others []string
	f.VisitAll(func(flag *pflag.Flag) { others = append(others, flag.Name) })
	groups := f.String("groups", "", "move the bucket to these groups, such as 4,5,6")
	f.StringVar(&q.Erasure, "erasure", "", "convert the bucket to an erasure code such as 4+2, or back to replication with off")
	f.Var(&q.Replicas, "replicas", "change the number of replicas, or follow the cluster's number with default")
	addMinSize(c, &q.ErasureMinSize)
	q.AddFlags(c)
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		moves, converts, resizes := f.Changed("groups"), f.Changed("erasure"), f.Changed(minSizeFlag)
		switch other := slices.IndexFunc(others, f.Changed); {
		case q.Replicas != 0 && (moves || resizes || other >= 0 || converts && q.Erasure != client.ErasureOff):
			return command.Usagef("--replicas cannot be combined with groups, an erasure code or other settings")
		case q.Replicas != 0:
		case !moves && !converts && !resizes && (q.Wait || q.DryRun):
			return command.Usagef("--wait and --dry-run need --groups or --erasure, or --replicas; --dry-run also works with --versions and --age")
		case !moves && !converts && !resizes:
			return setOthers(c, args)
		case other >= 0 && converts:
			return command.Usagef("--erasure cannot be combined with --%s: run two commands", others[other])
		case other >= 0 && resizes:
			return command.Usagef("--erasure-min-size cannot be combined with --%s: run two commands", others[other])
		case other >= 0:
			return command.Usagef("--groups cannot be combined with --%s: run two commands", others[other])
		}
		if q.Bucket, err = ParseName(args[0]); err == nil && moves {
			err = q.SetGroups(*groups)
		}
		if err == nil && converts {
			err = CheckErasure(q.Erasure)
		}
		if err := cmp.Or(err, checkMinSize(c, q.ErasureMinSize)); err != nil {
			return err
		}
		return q.Run(c.Context(), a, r)
	}
}
