package mount

import (
	"testing"
	"time"
)

// refuseUntil makes the store refuse the writes of some priorities until a time.
func (h *host) refuseUntil(until time.Duration, highest Priority) {
	h.refuse = func(r Request) Status {
		if len(r.Data) > 0 && r.Priority <= highest && h.w.now < until {
			return NoSpace
		}
		return OK
	}
}

func TestWritesWaitWhileACodedStoreFreesSpace(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		report  SpaceReport
		highest Priority
		want    error
		within  time.Duration
	}{
		"pending space":          {SpaceReport{Pending: 1 << 30, Coded: true}, Accepted, nil, roomPatience},
		"an old report":          {SpaceReport{Free: 1 << 30, Coded: true}, Accepted, nil, roomPatience},
		"refused metadata":       {SpaceReport{Pending: 1 << 30, Coded: true}, Essential, nil, roomPatience},
		"a nearly full store":    {SpaceReport{Free: 1 << 20, Coded: true}, Accepted, ENOSPC, time.Second},
		"a store without a code": {SpaceReport{Free: 1 << 30}, Accepted, ENOSPC, time.Second},
	} {
		h := newWorld(t).mount()
		f := h.create("f", "")
		h.SetSpace(c.report)
		h.must(writing(f, 0, longText))
		h.refuseUntil(10*time.Second, c.highest)
		check(t, "fsync with "+name, h.try(c.within, syncing(f)), c.want)
		check(t, "the next write with "+name, h.do(writing(f, 0, longText)), c.want)
	}
}

func TestPendingSpaceThatNeverComesEndsInENOSPC(t *testing.T) {
	t.Parallel()
	h, report := newWorld(t).mount(), SpaceReport{Pending: 1 << 30, Coded: true}
	h.SetSpace(report)
	h.refuseUntil(never, Normal)
	f := h.create("f", longText)
	check(t, "close", h.try(roomPatience/2, flushing(f)), ErrWait)
	h.must(syncing(f)) // The accepted data goes into the reserve.
	h.SetSpace(report)
	check[error](t, "the next write", h.try(time.Second, writing(f, 0, longText)), ENOSPC)

	h.refuse = nil
	h.SetSpace(SpaceReport{Free: 1 << 20, Coded: true})
	h.must(writing(f, 0, longText))
	h.must(syncing(f))
	h.SetSpace(report)
	h.must(writing(f, 0, longText))
}

// Full disks must not cost a writer the whole of roomPatience.
func TestWaitForRoomEndsWithThePendingSpace(t *testing.T) {
	t.Parallel()
	h := newWorld(t).mount()
	h.SetSpace(SpaceReport{Pending: 1 << 30, Coded: true})
	h.refuseUntil(never, Accepted)
	f := h.create("f", longText)
	check(t, "fsync while space is pending", h.try(2*reportLife, syncing(f)), ErrWait)
	h.SetSpace(SpaceReport{Coded: true})
	check[error](t, "fsync once nothing is pending", h.try(reportLife, syncing(f)), ENOSPC)
}

func TestOneLowReportOfACodedStoreFailsNoWrite(t *testing.T) {
	t.Parallel()
	h := newWorld(t).mount()
	f := h.create("f", "")
	h.SetSpace(SpaceReport{Pending: 1 << 30, Coded: true})
	h.SetSpace(SpaceReport{Coded: true})
	check(t, "a write after one low report", h.try(time.Second, writing(f, 0, longText)), ErrWait)
	check(t, "the mount wants a report", h.WantsSpace(), true)
	check[error](t, "a write that gets no better report", h.try(2*reportLife, writing(f, 0, longText)), ENOSPC)
}
