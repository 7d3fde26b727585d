package objmeta

import (
	"testing"
	"time"

	"github.com/foci-store/foci/client"
)

func TestCompareLocks(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	governance := func(hours time.Duration) client.ObjectLock {
		return client.ObjectLock{Mode: client.Governance, RetainUntil: now.Add(hours * time.Hour)}
	}
	compliance := func(hours time.Duration) client.ObjectLock {
		return client.ObjectLock{Mode: client.Compliance, RetainUntil: now.Add(hours * time.Hour).UTC()}
	}
	none, held, released := client.ObjectLock{}, client.ObjectLock{LegalHold: true}, client.ObjectLock{HoldReleased: true}
	for _, c := range []struct {
		have, want      client.ObjectLock
		retention, hold LockEffect
	}{
		{none, none, Unchanged, Unchanged},
		{none, governance(1), Extends, Unchanged},
		{none, compliance(-1), Extends, Unchanged},

		{governance(2), none, Weakens, Unchanged},
		{governance(2), governance(1), Weakens, Unchanged},
		{governance(2), governance(2), Unchanged, Unchanged},
		{governance(2), governance(3), Extends, Unchanged},
		{governance(2), compliance(1), Weakens, Unchanged},
		{governance(2), compliance(2), Tightens, Unchanged},
		{governance(2), compliance(3), Tightens, Unchanged},

		{compliance(2), none, Forbidden, Unchanged},
		{compliance(2), governance(1), Forbidden, Unchanged},
		{compliance(2), governance(2), Forbidden, Unchanged},
		{compliance(2), governance(3), Forbidden, Unchanged},
		{compliance(2), compliance(1), Forbidden, Unchanged},
		{compliance(2), compliance(2), Unchanged, Unchanged},
		{compliance(2), compliance(3), Extends, Unchanged},

		{compliance(0), none, Lapsed, Unchanged},
		{compliance(-1), governance(-1), Lapsed, Unchanged},
		{governance(-1), governance(-2), Lapsed, Unchanged},
		{compliance(-1), governance(1), Extends, Unchanged},
		{governance(-1), compliance(1), Extends, Unchanged},

		{none, held, Unchanged, Extends},
		{released, held, Unchanged, Extends},
		{held, held, Unchanged, Unchanged},
		{none, released, Unchanged, Unchanged},
		{held, released, Unchanged, Weakens},
		{held, governance(1), Extends, Weakens},
		{governance(1), held, Weakens, Extends},
	} {
		if retention, hold := CompareLocks(c.have, c.want, now); retention != c.retention || hold != c.hold {
			t.Errorf("from %+v to %+v: got the effects %d and %d, want %d and %d", c.have, c.want, retention, hold, c.retention, c.hold)
		}
	}
}
