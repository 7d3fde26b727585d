package bucketlayout

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// The values of [GroupChange.Stage] in which replicas change the form of their records, and no group joins or leaves.
const (
	stageShrink = "shrink"
	stageExpand = "expand"
	stageRecode = "recode"
)

// formsTimeout limits how long an unresponsive backend can delay a progress report.
const formsTimeout = time.Second

// formCounts holds the counters of the backends that have responded, by bucket.
type formCounts map[foci.BackendID]map[string]backendForms

type backendForms struct {
	wire.Forms
	disk wire.DiskSpace
}

// countForms asks the backends of some coded buckets for their shards and their backlog.
func countForms(ctx context.Context, c *client.Client, l *layout.Snapshot, buckets []string) formCounts {
	var mu sync.Mutex
	var asking sync.WaitGroup
	all, call := make(formCounts), usageCall(c.Session(client.SessionOptions{}), peer.Of(c).Now()+formsTimeout)
	for _, b := range l.Backends {
		if l.IsUnused(&b) {
			continue
		}
		asking.Go(func() {
			counts := make(map[string]backendForms)
			own := slices.DeleteFunc(slices.Clone(buckets), func(name string) bool { return !slices.Contains(l.GroupsOf(name), b.Group) })
			for page := range slices.Chunk(own, wire.MaxBuckets) {
				m, err := call(ctx, &wire.Usage{Target: wire.Target{Epoch: l.Epoch, Group: b.Group, Backend: b.ID}, Buckets: page, Forms: true})
				reply, ok := m.(*wire.UsageReply)
				if peer.StaleEpoch(err) > l.Epoch { // The backend works, but has no figures for this layout.
					reply, ok = &wire.UsageReply{}, true
					for _, name := range page {
						counts[name] = backendForms{Forms: wire.Forms{Scanning: true}}
					}
				}
				if !ok {
					return
				}
				for _, u := range reply.Buckets {
					counts[u.Bucket] = backendForms{u.Forms, reply.Disk}
				}
			}
			mu.Lock()
			defer mu.Unlock()
			all[b.ID] = counts
		})
	}
	asking.Wait()
	return all
}

// Conversions describes the given buckets' shrinking, recoding or expansion. It omits the buckets that have nothing to convert, and
// those whose groups are changing.
func Conversions(ctx context.Context, c *client.Client, l *layout.Snapshot, buckets []string) (all []GroupChange) {
	buckets = slices.DeleteFunc(buckets, func(name string) bool { return l.SchemeOf(name) == nil || l.RegroupOf(name) != nil })
	if len(buckets) == 0 {
		return nil
	}
	counts := countForms(ctx, c, l, buckets)
	for _, name := range buckets {
		if l.IsChanging(name) || slices.ContainsFunc(l.Backends, func(b layout.Backend) bool { return counts[b.ID][name].WaitingBytes > 0 }) {
			all = append(all, *conversionOf(ctx, c, l, name, counts))
		}
	}
	return all
}

// conversionOf describes a bucket in the state Coding, Recoding or Expanding.
func conversionOf(ctx context.Context, c *client.Client, l *layout.Snapshot, bucket string, counts formCounts) *GroupChange {
	groups, target := l.GroupsOf(bucket), l.TargetOf(bucket)
	out := &GroupChange{
		Bucket: bucket, From: slices.Clone(groups), Target: slices.Clone(target.Groups), Groups: slices.Clone(groups),
		Erasure: target.Erasure(), Stage: stageShrink, Backends: []report.GroupWork{}, Automatic: !l.IsPinned(bucket),
	}
	if subject := l.SubjectOf(bucket); l.MayLeave(subject) { // The keepers try the next step by themselves. A dry run shows why they cannot take it.
		_, err := requestGroups(ctx, c, &status.GroupsRequest{Bucket: subject, Erasure: out.Erasure, Target: out.Target}, GroupOptions{DryRun: true})
		if e, ok := errors.AsType[*foci.Error](err); ok && errors.Is(err, foci.ErrLocked) {
			out.Forbidden, out.Reversal = strings.TrimPrefix(e.Where+": "+e.Msg, ": "), l.ReversalCommand(bucket)
		}
	}
	working := target.Groups
	switch l.SchemeOf(bucket).State {
	case erasure.Expanding:
		out.Stage = stageExpand
	case erasure.Recoding:
		out.Stage, working = stageRecode, groups
	}
	checked := bucket
	if bucket == DefaultBucket {
		checked = "BUCKET"
	}
	for i := range l.Backends {
		b := &l.Backends[i]
		if !slices.Contains(working, b.Group) || l.IsUnused(b) {
			continue
		}
		byBucket, responded := counts[b.ID]
		f := byBucket[bucket]
		w := report.GroupWork{Backend: b.ID, Node: peer.NodeName(l, b.Node), Group: b.Group, WaitingBytes: f.WaitingBytes}
		w.Done = slices.Contains(l.ErasureOf(bucket).Done, b.ID)
		switch out.Stage {
		case stageExpand:
			w.WaitingBytes = max(f.WaitingBytes, f.CodedSize)
		case stageRecode:
			if !f.Scanning {
				w.Bytes = max(0, f.CodedSize-f.WaitingBytes)
			}
			w.Fraction = float64(w.Bytes) / float64(max(1, f.CodedSize))
		default:
			w.Done, w.Bytes = responded && !f.Scanning && f.WaitingBytes == 0, f.CodedSize
			w.Fraction = float64(f.CodedSize) / float64(max(1, f.CodedSize+f.WaitingBytes))
		}
		if slices.Contains(target.Groups, b.Group) {
			out.count(&w, &f.Forms, out.Stage == stageRecode && l.HasTurn(bucket, b.Group))
		}
		switch {
		case w.Done:
			w.Fraction, w.WaitingBytes = 1, 0
		case l.MoveTo(b.ID) != nil:
			w.Why = "the disk must first finish its refill or move"
		case !responded:
			w.Why, w.Stuck = "the disk does not respond", true
		case f.Lost > 0:
			w.Why, w.Stuck = "some records have too few shards; foci bucket check "+checked+" lists their objects, which you must restore or delete", true
		case out.Stage == stageRecode && f.disk.Total > 0 && f.disk.Free < erasure.Headroom(f.disk.Total):
			w.Why = "the conversion waits for free space on the disk; foci status shows whether compaction can free enough"
			w.MissingSpace = erasure.Headroom(f.disk.Total) - f.disk.Free
		case out.Stage == stageRecode && !l.HasTurn(bucket, b.Group):
			continue
		}
		out.Backends = append(out.Backends, w)
	}
	return out
}

// count adds the data of a backend in a target group to the totals. During a change of the code, the groups take turns,
// and a backend knows its backlog only during its group's turn.
func (c *GroupChange) count(w *report.GroupWork, f *wire.Forms, hasTurn bool) {
	switch {
	case c.Stage == stageShrink:
		c.ConvertedBytes += f.CodedSize
		c.TotalBytes += f.CodedSize + f.WaitingBytes
	case c.Stage != stageRecode:
	case w.Done:
		c.ConvertedBytes += f.CodedSize
		c.TotalBytes += f.CodedSize
	case hasTurn:
		c.ConvertedBytes += w.Bytes
		c.TotalBytes += max(f.CodedSize, f.WaitingBytes)
	default:
		c.TotalBytes += f.CodedSize
	}
}

// conversionWait is the state of one call of [WaitForGroups] for a conversion.
type conversionWait struct {
	plan     *report.GroupPlan
	progress func(*GroupChange, error)
	// goals maps each backend to the size of the full copies that the backend must store as shards. New writes do not
	// raise a goal, so that the wait ends even while clients keep writing.
	goals map[foci.BackendID]int64
}

// poll reports whether the conversion has ended in layout l, and returns the conversion's outcome.
func (w *conversionWait) poll(ctx context.Context, c *client.Client, l *layout.Snapshot) (ended bool, err error) {
	self := peer.Of(c)
	p := w.plan
	if target := l.TargetOf(p.Bucket); target.Erasure() != p.Erasure || !slices.Equal(slices.Sorted(slices.Values(target.Groups)), p.Target) {
		return true, &foci.Error{
			Kind: foci.Conflict, Where: layout.RegroupSubject(p.Bucket), Fix: "see the later changes", Command: "foci layout history",
			Msg: "the conversion to " + layout.DescribeErasure(p.Erasure, p.Target) + " was canceled or replaced",
		}
	}
	var change *GroupChange
	switch {
	case l.RegroupOf(p.Bucket) != nil:
		change = RunningChange(ctx, c, l)
	case l.SchemeOf(p.Bucket) != nil:
		counts := countForms(ctx, c, l, []string{p.Bucket})
		if change = conversionOf(ctx, c, l, p.Bucket, counts); change.Stage == stageShrink && w.hasShrunk(change, counts) {
			change = nil
		}
	}
	if change == nil {
		self.AwaitConnected(ctx, l.Epoch)
		return true, self.AwaitLayout(ctx, l.Epoch, self.Now()+layoutTimeout)
	}
	if w.progress != nil {
		w.progress(change, nil)
	}
	return false, nil
}

// hasShrunk reports whether every backend has reached its goal.
func (w *conversionWait) hasShrunk(change *GroupChange, counts formCounts) bool {
	all := true
	for _, b := range change.Backends {
		byBucket, responded := counts[b.Backend]
		f := byBucket[change.Bucket]
		if !responded || f.Scanning {
			all = false
			continue
		}
		if goal, known := w.goals[b.Backend]; !known || f.CodedSize+f.WaitingBytes < goal {
			w.goals[b.Backend] = f.CodedSize + f.WaitingBytes
		}
		all = all && f.CodedSize >= w.goals[b.Backend]
	}
	return all
}
