package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/capacity"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
)

// redundancyChange is one run of foci redundancy. Each step does nothing if an earlier run has done its work.
type redundancyChange struct {
	a                     *command.App
	remote                *command.Remote
	cl                    *client.Client
	to                    capacity.Redundancy
	isConfirmed, isDryRun bool

	spreads bool // spreads means that the data fits in the space that the best tolerance leaves.
	bar     *command.Bar
}

func (c *redundancyChange) layout() *layout.Snapshot { return peer.Of(c.cl).Layout() }

// check returns the effect of the change in words. It fails if a later step would be refused.
func (c *redundancyChange) check(ctx context.Context, s *redundancySurvey) (effect string, err error) {
	choice, err := s.Try(c.to)
	if err != nil {
		return "", err
	}
	buckets, err := c.unconverted(ctx)
	// An interrupted conversion already occupies a part of its space, so only the nodes can check its remaining steps.
	isResumed := slices.ContainsFunc(buckets, func(b client.Bucket) bool { return c.layout().IsChanging(b.Name) })
	switch {
	case err != nil:
		return "", err
	case isResumed, len(buckets) == 0 && c.to.Replicas <= len(c.layout().DefaultGroups):
	case choice.Lacks > 0:
		return "", &foci.Error{
			Kind: foci.TooLarge, Msg: fmt.Sprintf("too little space: a disk lacks %v for the conversion to %s, so this run has changed nothing", display.Size(choice.Lacks), c.to.Describe()),
			Fix: "add disks or delete data; to convert single buckets and keep their tolerance, use foci bucket set",
		}
	case s.Outage != "":
		return "", &foci.Error{Kind: foci.Invalid, Msg: "the conversion needs " + s.Outage, Fix: "start the node or repair the disk, or wait until healing has rebuilt its data"}
	}
	if err := c.checkLocks(ctx, buckets); err != nil {
		return "", err
	}
	c.spreads = s.HasRoomToSpread(choice.Usable)
	var names []string
	for _, b := range buckets {
		names = append(names, b.Name)
	}
	effect = fmt.Sprintf("this changes the default from %s to %s, and converts %s", s.present.Describe(), c.to.Describe(), display.Plural(len(names), "bucket"))
	if len(names) > 0 {
		effect += " (" + strings.Join(topology.FirstOf(names, 8), ", ") + ")"
	}
	return effect + s.compare(&choice), nil
}

// checkLocks fails if compliance retention forbids the first step of a bucket.
func (c *redundancyChange) checkLocks(ctx context.Context, buckets []client.Bucket) error {
	for _, b := range buckets {
		if b.ObjectLock == nil {
			continue
		}
		code := c.to.String()
		if b.Erasure != nil {
			code = client.ErasureOff
		}
		one, cancel := context.WithTimeout(ctx, c.remote.Timeout)
		_, err := c.cl.SetErasure(one, b.Name, code, nil, client.GroupOptions{DryRun: true})
		if cancel(); foci.KindOf(err) == foci.Denied {
			return err
		}
	}
	return nil
}

func (c *redundancyChange) confirm(ctx context.Context, effect string) error {
	switch {
	case c.isConfirmed:
		c.a.Message("%s", effect)
		return nil
	case !c.a.Interactive():
		return command.Usagef("%s; pass --yes to confirm", effect)
	}
	return c.a.Confirm(ctx, effect)
}

// convert turns the old default code off first, so that no new bucket gets that code during the conversions. A conversion
// needs room for the replicas, so convert lowers the number of replicas before the conversions, and raises it after them.
func (c *redundancyChange) convert(ctx context.Context) error {
	c.bar = c.a.PercentBar("converting to " + c.to.Describe())
	defer c.bar.Done()
	if err := c.setDefaultCode(ctx, client.ErasureOff); err != nil {
		return err
	}
	if c.to.Replicas < c.layout().Automatic.Replicas {
		if err := c.setReplicas(ctx, c.to.Replicas, false); err != nil {
			return err
		}
	}
	if err := c.convertBuckets(ctx); err != nil {
		return err
	}
	if err := c.setReplicas(ctx, c.to.Replicas, false); err != nil {
		return err
	}
	if c.to.IsCoded() {
		if err := c.setDefaultCode(ctx, c.to.String()); err != nil {
			return err
		}
		if err := c.convertBuckets(ctx); err != nil { // Clients may have created buckets meanwhile.
			return err
		}
	}
	if have := len(c.layout().DefaultGroups); have < c.to.Replicas {
		c.a.Message("the cluster has too few disks for %d replicas, and adds the others when it gets more disks", c.to.Replicas)
	}
	if !c.spreads {
		return nil
	}
	return c.setReplicas(ctx, c.to.Replicas, true)
}

func (c *redundancyChange) setDefaultCode(ctx context.Context, code string) error {
	if now := c.cl.DefaultErasure(); now == nil && code == client.ErasureOff || now != nil && now.Code == c.to.String() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.remote.Timeout)
	defer cancel()
	return c.cl.SetDefaultErasure(ctx, code, nil, client.GroupOptions{AcceptLowerRedundancy: true, AcceptMoreReplicas: true, Why: command.Invocation()})
}

func (c *redundancyChange) setReplicas(ctx context.Context, n int, bestTolerance bool) error {
	advance := c.bar.Reach
	if c.to.IsCoded() { // The buckets are the larger part of the work.
		advance = func(float64) {}
	}
	return c.request(ctx, advance, func(ctx context.Context, o client.GroupOptions) (*client.GroupPlan, error) {
		o.BestTolerance = bestTolerance
		return c.cl.SetReplicas(ctx, "", n, o)
	})
}

// unconverted returns the buckets that follow the default, and do not have the wanted code.
func (c *redundancyChange) unconverted(ctx context.Context) (all []client.Bucket, err error) {
	for b, err := range c.cl.Session(client.SessionOptions{}).Buckets(ctx) {
		switch e := b.Erasure; {
		case err != nil:
			return nil, err
		case !capacity.Converts(c.layout(), b.Name):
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
	for i, b := range buckets {
		var codes []string
		if e := b.Erasure; e != nil && (e.Code != c.to.String() || e.State != "growing") {
			codes = append(codes, client.ErasureOff)
		}
		if c.to.IsCoded() {
			codes = append(codes, c.to.String())
		}
		if c.bar == nil {
			c.a.Message("converting bucket %s (%d of %d)", b.Name, i+1, len(buckets))
		}
		for step, code := range codes {
			advance := func(part float64) {
				c.bar.Reach((float64(i) + (float64(step)+part)/float64(len(codes))) / float64(len(buckets)))
			}
			err := c.request(ctx, advance, func(ctx context.Context, o client.GroupOptions) (*client.GroupPlan, error) {
				return c.cl.SetErasure(ctx, b.Name, code, nil, o)
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// request makes one change, and waits until it has finished. It first waits for a running change, which would refuse
// the request. The earlier steps leave garbage, so request compacts the disks before it gives up for lack of space.
func (c *redundancyChange) request(ctx context.Context, advance func(float64), send func(context.Context, client.GroupOptions) (*client.GroupPlan, error)) error {
	if c.layout().Regroup != nil {
		c.a.Message("waiting for the running change of redundancy; foci layout groups shows its progress")
	}
	for c.layout().Regroup != nil {
		if !wait.For(ctx, time.Second/4) {
			return context.Cause(ctx)
		}
	}
	start := func() (*client.GroupPlan, error) {
		ctx, cancel := context.WithTimeout(ctx, c.remote.Timeout)
		defer cancel()
		return send(ctx, client.GroupOptions{AcceptLowerRedundancy: true, Why: command.Invocation()})
	}
	plan, err := start()
	if foci.KindOf(err) == foci.TooLarge {
		if err := c.compact(ctx); err != nil {
			return err
		}
		plan, err = start()
	}
	if err == nil { // Only the JSON output lists the steps.
		err = c.a.Print(plan, func() error { return nil })
	}
	if err != nil || plan.Unchanged && plan.Erasure == "" {
		return err
	}
	return bucketcmd.FollowGroups(ctx, c.a, c.cl, plan, advance)
}

func (c *redundancyChange) compact(ctx context.Context) error {
	defer c.a.Waiting("compacting the logs to make room")()
	_, err := new(compactionTask(c.cl)).follow(ctx, &taskFlags{Remote: command.Remote{Timeout: c.remote.Timeout}, wait: true})
	return err
}
