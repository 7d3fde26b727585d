package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/capacity"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// redundancyChange is one run of foci redundancy. Each step does nothing if an earlier run has done its work.
type redundancyChange struct {
	a                     *command.App
	remote                *command.Remote
	cl                    *client.Client
	to                    capacity.Redundancy
	isConfirmed, isDryRun bool

	spreads bool // spreads reports that the data still fits if it is spread for the best fault tolerance.
	bar     *command.Bar
}

func (c *redundancyChange) layout() *layout.Snapshot { return peer.Of(c.cl).Layout() }

// check returns the effect of the change in words. It fails if a later step would be refused.
func (c *redundancyChange) check(ctx context.Context, s *redundancyFacts) (effect string, err error) {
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
			Fix: "add disks or delete data; to convert one bucket at a time and keep its fault tolerance, use foci bucket set",
		}
	case s.Outage != "":
		return "", &foci.Error{
			Kind: foci.Invalid, Msg: "the conversion cannot start, because " + s.Outage + " does not accept writes",
			Fix: "run foci status to see why; repeat the command after the disk accepts writes again, or after healing has rebuilt its data",
		}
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
		one, cancel := context.WithTimeout(ctx, c.remote.Timeout)
		_, err := bucketlayout.SetErasure(one, c.cl, c.layout().SubjectOf(b.Name), c.stepsOf(&b)[0], nil, bucketlayout.GroupOptions{DryRun: true})
		if cancel(); foci.KindOf(err) == foci.Denied {
			return err
		}
	}
	return nil
}

// convert changes the defaults and the buckets. It raises the number of replicas only after the conversions, because
// the conversions need the free space.
//
// The buckets that follow the default convert together, and their conversion changes the default code as it begins. An
// in-place change of the code is started for all buckets first, so that the nodes finish even if this command ends.
func (c *redundancyChange) convert(ctx context.Context) error {
	c.bar = c.a.PercentBar("converting to " + c.to.Describe())
	defer c.bar.Done()
	interim := client.ErasureOff
	if c.to.IsCoded() && c.layout().DefaultErasure != nil {
		interim = c.to.String()
		if _, err := c.startBuckets(ctx); err != nil {
			return err
		}
	}
	if err := c.expandDefault(ctx); err != nil {
		return err
	}
	if err := c.setDefaultCode(ctx, interim); err != nil {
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
	if err := c.joinDefaultGroups(ctx); err != nil {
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
		c.a.Message("the cluster has too few disks for %d replicas, and adds the missing replicas when it gets more disks", c.to.Replicas)
	}
	if !c.spreads {
		return nil
	}
	return c.setReplicas(ctx, c.to.Replicas, true)
}

// expandDefault converts the buckets that follow the default to replicas, if the command asks for replicas. The default
// number of replicas can be lowered only after the default code is off. The buckets go directly to the groups that will
// remain once that number is lowered.
func (c *redundancyChange) expandDefault(ctx context.Context) error {
	l := c.layout()
	if c.to.IsCoded() || l.SchemeOf(layout.DefaultBucket) == nil {
		return nil
	}
	groups, err := l.DefaultGroupsFor(min(c.to.Replicas, len(l.DefaultGroups)))
	if err != nil {
		return err
	}
	lacksShards := func(g foci.Group) bool { return !slices.Contains(l.GroupsOf(layout.DefaultBucket), g) }
	if l.IsChanging(layout.DefaultBucket) || slices.ContainsFunc(groups, lacksShards) {
		groups = nil
	}
	shared := c.cl.Bucket(layout.DefaultBucket)
	_, err = c.start(ctx, &shared, groups, c.bar.Reach)
	return err
}

// joinDefaultGroups moves the replicated buckets that follow the default to the default groups, if the conversion has
// left them on other groups.
func (c *redundancyChange) joinDefaultGroups(ctx context.Context) error {
	if c.to.IsCoded() || !c.layout().HasDefaultBucket() {
		return nil
	}
	plan, err := c.request(ctx, func(ctx context.Context, o bucketlayout.GroupOptions) (*report.GroupPlan, error) {
		return bucketlayout.SetReplicas(ctx, c.cl, layout.DefaultBucket, bucketlayout.DefaultReplicas, o)
	})
	if err != nil {
		return err
	}
	return c.follow(ctx, plan, c.bar.Reach)
}

func (c *redundancyChange) setDefaultCode(ctx context.Context, code string) error {
	if bucketlayout.DefaultErasureOf(c.cl) == nil && code == client.ErasureOff {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.remote.Timeout)
	defer cancel()
	return bucketlayout.SetDefaultErasure(ctx, c.cl, code, nil, bucketlayout.GroupOptions{AcceptLowerRedundancy: true, AcceptMoreReplicas: true, Why: command.Invocation()})
}

func (c *redundancyChange) setReplicas(ctx context.Context, n int, bestTolerance bool) error {
	advance := c.bar.Reach
	if c.to.IsCoded() { // Do not advance the bar, because converting the buckets is most of the work.
		advance = func(float64) {}
	}
	plan, err := c.request(ctx, func(ctx context.Context, o bucketlayout.GroupOptions) (*report.GroupPlan, error) {
		o.BestTolerance = bestTolerance
		return bucketlayout.SetReplicas(ctx, c.cl, "", n, o)
	})
	if err != nil {
		return err
	}
	return c.follow(ctx, plan, advance)
}

// unconverted returns the buckets that follow the default, and do not have the wanted code.
func (c *redundancyChange) unconverted(ctx context.Context) (all []client.Bucket, err error) {
	for b, err := range c.cl.Session(client.SessionOptions{}).Buckets(ctx) {
		if err != nil {
			return nil, err
		}
		if c.mustConvert(&b) {
			all = append(all, b)
		}
	}
	return all, nil
}

func (c *redundancyChange) mustConvert(b *client.Bucket) bool {
	e := b.Erasure
	isDone := e == nil && !c.to.IsCoded() || e != nil && e.Code == c.to.String() && e.State == "coding"
	return !isDone && capacity.Converts(c.layout(), b.Name)
}

// stepsOf returns the codes that a bucket gets one after the other.
func (c *redundancyChange) stepsOf(b *client.Bucket) (codes []string) {
	e, to := b.Erasure, client.ErasureOff
	if c.to.IsCoded() {
		to = c.to.String()
	}
	switch {
	case e == nil, e.From == to:
	case e.State == "expanding" && e.Code == to: // The expansion turns around, because compliance retention may forbid its end.
	case e.From != "": // The running change of the code must end first.
		codes = append(codes, e.Code)
	case e.State == "coding", e.State == "growing" && e.Code == to:
	default:
		codes = append(codes, client.ErasureOff)
	}
	return slices.Compact(append(codes, to))
}

// convertBuckets returns when all buckets have the wanted code.
func (c *redundancyChange) convertBuckets(ctx context.Context) error {
	running, err := c.startBuckets(ctx)
	if len(running) > 0 { // Showing the short stage in which groups join would fill the progress bar, and the bar cannot move back.
		err = c.awaitRegroup(ctx)
	}
	for i := 0; i < len(running) && err == nil; i++ {
		err = c.follow(ctx, running[i], c.bar.Reach)
	}
	return err
}

// startBuckets converts one bucket after the other, because each conversion frees the space for the next. If a bucket's
// code changes in place, startBuckets starts the change without waiting for it, and returns its plan. Such changes need
// little space, and compaction copies less if they run together.
func (c *redundancyChange) startBuckets(ctx context.Context) (running []*report.GroupPlan, err error) {
	buckets, err := c.unconverted(ctx)
	if err != nil {
		return nil, err
	}
	if shared := c.cl.Bucket(layout.DefaultBucket); c.mustConvert(&shared) {
		l := c.layout()
		buckets = slices.DeleteFunc(buckets, func(b client.Bucket) bool { return l.WouldMoveWith(b.Name, shared.Name) })
		buckets = slices.Insert(buckets, 0, shared)
	}
	for i, b := range buckets {
		if c.bar == nil && c.layout().TargetOf(b.Name).Code != c.to.Code {
			c.a.Message("converting %s (%d of %d)", layout.RegroupSubject(b.Name), i+1, len(buckets))
		}
		plan, err := c.start(ctx, &b, nil, func(part float64) { c.bar.Reach((float64(i) + part) / float64(len(buckets))) })
		if err != nil {
			return nil, err
		}
		if plan != nil {
			running = append(running, plan)
		}
	}
	return running, nil
}

// start converts one bucket. If the last step changes the code in place, start returns that step's plan without waiting for it.
func (c *redundancyChange) start(ctx context.Context, b *client.Bucket, groups []foci.Group, advance func(float64)) (running *report.GroupPlan, err error) {
	codes := c.stepsOf(b)
	for step, code := range codes {
		plan, err := c.request(ctx, func(ctx context.Context, o bucketlayout.GroupOptions) (*report.GroupPlan, error) {
			return bucketlayout.SetErasure(ctx, c.cl, b.Name, code, groups, o)
		})
		if err != nil {
			return nil, err
		}
		if step == len(codes)-1 && (plan.FromErasure != "" || c.layout().SchemeOf(b.Name).HasTwoCodes()) {
			return plan, nil
		}
		if err := c.follow(ctx, plan, func(part float64) { advance((float64(step) + part) / float64(len(codes))) }); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// request starts one change. It first waits for a running change or rebuild, during which the nodes would refuse the
// request. The earlier steps leave garbage, so request compacts the disks before it gives up for lack of space.
func (c *redundancyChange) request(ctx context.Context, send func(context.Context, bucketlayout.GroupOptions) (*report.GroupPlan, error)) (*report.GroupPlan, error) {
	for hasCompacted, hasWaited := false, false; ; {
		one, cancel := context.WithTimeout(ctx, c.remote.Timeout)
		plan, err := send(one, bucketlayout.GroupOptions{AcceptLowerRedundancy: true, Why: command.Invocation()})
		cancel()
		switch refusal, _ := errors.AsType[*foci.Error](err); {
		case err == nil: // Only the JSON output lists the steps.
			return plan, c.a.Print(plan, func() error { return nil })
		case foci.KindOf(err) == foci.TooLarge && !hasCompacted:
			hasCompacted, err = true, c.compact(ctx)
		case refusal != nil && refusal.Kind == foci.Invalid && refusal.RetryAfter > 0:
			if !hasWaited {
				c.a.Message("waiting, because %s", refusal.Msg)
			}
			hasWaited, err = true, c.awaitRegroup(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
}

// awaitRegroup pauses briefly, and then waits until no change of groups is running.
func (c *redundancyChange) awaitRegroup(ctx context.Context) error {
	for wait.For(ctx, time.Second/4) {
		if c.layout().Regroup == nil {
			return nil
		}
	}
	return context.Cause(ctx)
}

// follow waits until a change has finished.
func (c *redundancyChange) follow(ctx context.Context, plan *report.GroupPlan, advance func(float64)) error {
	if plan.Unchanged && plan.Erasure == "" {
		return nil
	}
	return bucketcmd.FollowGroups(ctx, c.a, c.cl, plan, advance)
}

func (c *redundancyChange) compact(ctx context.Context) error {
	defer c.a.Waiting("compacting the logs to make room")()
	_, err := new(compactionTask(c.cl)).follow(ctx, &taskFlags{Remote: command.Remote{Timeout: c.remote.Timeout}, wait: true})
	return err
}
