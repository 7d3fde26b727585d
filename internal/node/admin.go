package node

import (
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node/antientropy"
	"github.com/foci-store/foci/internal/node/chunkgc"
	"github.com/foci-store/foci/internal/node/coder"
	"github.com/foci-store/foci/internal/node/healer"
	"github.com/foci-store/foci/internal/node/rebalance"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// adminService serves status requests, and starts scrubs, compactions and repairs on request. It has
// no state of its own.
type adminService struct {
	*env
	backends  *backendSet
	guard     *quorumGuard
	layouts   *layoutService
	keyFile   *keyFile
	outlook   *outlook
	repairer  *antientropy.Repairer
	collector *chunkgc.Collector
	filler    *rebalance.Filler
	coder     *coder.Coder
	healer    *healer.Healer

	requests  atomic.Pointer[RequestSource]            // requests is nil unless the node serves S3.
	listeners atomic.Pointer[func(*report.NodeReport)] // listeners is nil until [Node.DescribeListenersWith] is called.

	restartError atomic.Pointer[string] // restartError is nil until [Node.SetRestartError] is called.
}

// task returns the named status report. If the start argument is true and the report is about a
// background task (scrub, compaction or repair), that task is started first.
func (ad *adminService) task(name string, start bool) (any, error) {
	if after, is := strings.CutPrefix(name, status.AskEvents); is {
		ns, err := strconv.ParseInt(after, 10, 64)
		if err != nil {
			return nil, foci.Errorf(foci.Invalid, "events after %.40q: want nanoseconds since 1970", after)
		}
		return ad.cfg.Events.Since(time.Unix(0, ns)), nil
	}
	if poll, is := strings.CutPrefix(name, wire.AskRequests); is {
		return ad.pollRequests(poll)
	}
	if request, is := strings.CutPrefix(name, wire.AskKey); is {
		return ad.layouts.requireKey(request)
	}
	if text, is := strings.CutPrefix(name, status.AskCollect); is {
		return ad.collect(text, start)
	}
	if name == status.AskHistoryLimits {
		return ad.layouts.describeHistoryLimit(), nil
	}
	if bucket, is := strings.CutPrefix(name, status.AskInventory); is {
		return ad.layouts.describeBackends(bucket), nil
	}
	if text, is := strings.CutPrefix(name, wire.AskNewDisk); is {
		return ad.layouts.serveNewDisk(text)
	}
	if dir, is := strings.CutPrefix(name, wire.AskMeasure); is {
		return ad.backends.measureDirs(dir), nil
	}
	if bucket, is := strings.CutPrefix(name, status.AskCompliance); is {
		return ad.layouts.searchCompliance(bucket), nil
	}
	switch name {
	case status.AskScrub:
		return ad.scrubs(start), nil
	case status.AskCompact:
		return ad.compactions(start), nil
	case status.AskKeys:
		ad.keyFile.reload()
		return ad.keyFile.report(), nil
	case status.AskDisks:
		return ad.describeDisks(), nil
	case status.AskHealing:
		return ad.healer.Status(ad.running)
	case wire.AskExpiries:
		return ad.outlook.storedExpiries()
	case status.AskLayout:
		return ad.describeLayout()
	case status.AskRepair:
		if start {
			return ad.repairer.Ask(), nil
		}
		return ad.repairer.Status(), nil
	}
	return nil, foci.Errorf(foci.Invalid, "%.80q is not a node task", name)
}

// eachBackend calls f for each served backend. If the start argument is true, eachBackend first starts the task on the
// backend. If the task cannot be started, f receives the error text in its why argument.
func (ad *adminService) eachBackend(start bool, task func(*store.Backend) error, f func(lb *layout.Backend, b *store.Backend, why string)) {
	ad.backends.eachServed(func(lb *layout.Backend, b *store.Backend) {
		var why string
		if start {
			err := ad.backends.diskOf(b).Refusal()
			if err == nil {
				err = task(b)
			}
			if err != nil {
				why = err.Error()
			}
		}
		f(lb, b, why)
	})
}

// scrubs describes the scrub of each backend.
func (ad *adminService) scrubs(start bool) []report.ScrubReport {
	all := []report.ScrubReport{}
	request := func(b *store.Backend) error { return b.Integrity().RequestScrub() }
	ad.eachBackend(start, request, func(lb *layout.Backend, b *store.Backend, why string) {
		s := scrubOf(b)
		s.Backend, s.Group, s.Dir, s.Error = lb.ID, lb.Group, ad.backends.find(lb.ID).dir, why
		all = append(all, s)
	})
	ad.nameBadRecords(all)
	ad.backends.eachRefused(func(lb *layout.Backend, r refusedBackend) {
		all = append(all, report.ScrubReport{Backend: lb.ID, Group: lb.Group, Dir: r.dir, Phase: "idle", Bad: []report.BadRecord{}, Error: r.why.Error()})
	})
	return all
}

// compactions describes the compaction of each backend.
func (ad *adminService) compactions(start bool) []report.CompactionReport {
	all := []report.CompactionReport{}
	request := func(b *store.Backend) error { return b.Compaction().Request() }
	ad.eachBackend(start, request, func(lb *layout.Backend, b *store.Backend, why string) {
		c := b.Compaction().Stats()
		segments := ad.backends.find(lb.ID).stats().Segments
		all = append(all, report.CompactionReport{
			Backend: lb.ID, Group: lb.Group, Dir: ad.backends.find(lb.ID).dir, Error: why,
			Asked: c.Asked, Ended: unixTime(time.Duration(c.Ended)), Segment: c.Running, Paused: c.Paused, Segments: segments, Log: c.Log, Live: c.Live,
			Copied: c.Copied, Freed: c.Freed, Removed: c.Removed, Dropped: c.Dropped, Left: c.Left, Why: c.Why, Full: c.Full,
		})
	})
	for _, lb := range ad.backends.opening() {
		all = append(all, report.CompactionReport{Backend: lb.ID, Group: lb.Group, Dir: ad.backends.refusal(lb.ID).dir, Error: stillOpening})
	}
	return all
}

func scrubOf(b *store.Backend) report.ScrubReport {
	st := b.Integrity().ScrubStatus()
	s := report.ScrubReport{
		Pass: st.Pass, Phase: st.Phase.String(), Asked: st.Wanted, Began: unixTime(st.Began), Ended: unixTime(st.Ended), Next: unixTime(st.Next),
		Done: st.Done, Total: st.Total, Records: st.Records, Found: st.State.Bad, Limit: st.Limit, Late: st.Late,
		IndexWrong: st.Wrong, Bad: make([]report.BadRecord, len(st.Bad)), MoreBad: st.Over,
	}
	for i := range st.Bad {
		r := &st.Bad[i]
		s.Bad[i] = report.BadRecord{Segment: r.Segment, Offset: r.Offset, Seen: unixTime(time.Duration(r.Seen))}
		if r.ID != (foci.ID{}) {
			s.Bad[i].ID, s.Bad[i].Version = r.ID.String(), r.Version.String()
		}
	}
	return s
}

// unixTime converts a duration since the Unix epoch to a time. Zero becomes the zero time.
func unixTime(since time.Duration) time.Time {
	if since == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(since)).UTC()
}
