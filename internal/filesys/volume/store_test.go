package volume

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"syscall"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
)

// failure returns an error with one outcome for each replica.
func failure(kind foci.Kind, outcomes ...error) error {
	var replicas foci.Replicas
	for _, err := range outcomes {
		replicas = append(replicas, foci.Replica{Err: err})
	}
	return &foci.Error{Kind: kind, Err: replicas}
}

func TestStatusOf(t *testing.T) {
	get, swap := mount.Request{Kind: mount.Get}, mount.Request{Kind: mount.Swap, Priority: mount.Essential}
	block, accepted := mount.Request{Kind: mount.Put, Priority: mount.Normal}, mount.Request{Kind: mount.Put, Priority: mount.Accepted}
	down, corrupt, lacks := foci.Errorf(foci.Unreachable, "down"), foci.Errorf(foci.Corrupt, "bad"), foci.Errorf(foci.NotFound, "none")
	full, over := foci.ErrNoSpace, foci.ErrQuotaExceeded
	for name, c := range map[string]struct {
		request mount.Request
		err     error
		want    mount.Status
	}{
		"missing":                 {get, lacks, mount.NotFound},
		"missing on one replica":  {get, failure(foci.NoQuorum, lacks, down, down), mount.Unavailable},
		"replaced during a read":  {get, foci.Errorf(foci.Gone, "gone"), mount.Unavailable},
		"corrupt on one replica":  {get, failure(foci.NoQuorum, corrupt, down, down), mount.Unavailable},
		"corrupt on all replicas": {get, failure(foci.NoQuorum, corrupt, corrupt, lacks), mount.Damaged},
		"no quorum":               {get, foci.Errorf(foci.NoQuorum, "none"), mount.Unavailable},
		"unknown error":           {get, errors.New("unknown"), mount.Unavailable},
		"denied":                  {swap, foci.Errorf(foci.Denied, "no"), mount.Denied},
		"conflict":                {swap, foci.Errorf(foci.PreconditionFailed, "no"), mount.Conflict},
		"unknown outcome":         {swap, failure(foci.OutcomeUnknown, nil, down, down), mount.Unavailable},
		"refused swap":            {swap, failure(foci.NoQuorum, full, full, full), mount.NoSpace},
		"block over the quota":    {block, failure(foci.OutcomeUnknown, nil, over, down), mount.OverQuota},
		"one disk full":           {accepted, failure(foci.OutcomeUnknown, nil, full, down), mount.Unavailable},
		"most disks full":         {accepted, failure(foci.OutcomeUnknown, nil, full, full), mount.NoSpace},
	} {
		if got := statusOf(&c.request, c.err); got != c.want {
			t.Errorf("%s: status %v, want %v", name, got, c.want)
		}
	}
}

func TestErrno(t *testing.T) {
	for err, want := range map[error]syscall.Errno{
		nil: 0, ErrInterrupted: syscall.EINTR, context.Canceled: syscall.EINTR, ErrClosed: syscall.EIO, syscall.ELOOP: syscall.ELOOP,
		fmt.Errorf("wrapped: %w", mount.EDQUOT): syscall.EDQUOT, fmt.Errorf("dial: %w", syscall.ENOENT): syscall.EIO,
	} {
		if got := Errno(err); got != want {
			t.Errorf("Errno(%v) = %v, want %v", err, got, want)
		}
	}
	for n, errno := range errnos {
		if runtime.GOOS == "linux" && uint64(n) != uint64(errno) {
			t.Errorf("the machine's errno %d becomes %d", n, errno)
		}
	}
}

func TestSpaceOf(t *testing.T) {
	type report = mount.SpaceReport
	usage, plain, coded := client.Usage{Objects: 5, Bytes: 100}, client.Space{Free: 1000}, client.Space{Free: 20, Pending: 980}
	for _, c := range []struct {
		disks  client.Space
		quota  *client.Quota
		want   Space
		report report
	}{
		{plain, nil, Space{1100, 1000, 100}, report{Free: 1000, Full: mount.ENOSPC}},
		{plain, &client.Quota{Bytes: 5000}, Space{1100, 1000, 100}, report{Free: 1000, Full: mount.ENOSPC}},
		{plain, &client.Quota{Bytes: 150, Objects: 6}, Space{150, 50, 100}, report{Free: 50, Full: mount.EDQUOT, Quota: 150}},
		{plain, &client.Quota{Bytes: 150, Objects: 5}, Space{150, 0, 100}, report{Full: mount.EDQUOT, Quota: 150}},
		{plain, &client.Quota{Bytes: 60}, Space{60, 0, 100}, report{Full: mount.EDQUOT, Quota: 60, Excess: 40}},
		{plain, &client.Quota{Objects: 5}, Space{1100, 0, 100}, report{Full: mount.EDQUOT, Quota: 100}},
		{client.Space{}, &client.Quota{Bytes: 60}, Space{60, 0, 100}, report{Full: mount.ENOSPC}},
		{coded, nil, Space{1100, 1000, 100}, report{Free: 20, Pending: 980, Full: mount.ENOSPC}},
		{coded, &client.Quota{Bytes: 150}, Space{150, 50, 100}, report{Free: 20, Pending: 30, Full: mount.EDQUOT, Quota: 150}},
	} {
		if got, r := spaceOf(usage, c.disks, c.quota); got != c.want || r != c.report {
			t.Errorf("disks %+v, quota %+v: %+v and %+v, want %+v and %+v", c.disks, c.quota, got, r, c.want, c.report)
		}
	}
	if r := lessStored(report{Free: 20, Pending: 30}, 25); r != (report{Pending: 25}) {
		t.Errorf("after storing 25 bytes, the report is %+v", r)
	}
}
