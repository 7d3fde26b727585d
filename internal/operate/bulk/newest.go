package bulk

import (
	"context"
	"time"
)

// Newest describes the newest write or deletion that the state at an earlier time includes. A preview shows it, so that
// the user can tell whether the time is before or after the damage. The zero value means that there is no such change.
type Newest struct {
	Time time.Time
	Key  string
}

// Include replaces n with a change if that change is newer, and not later than the limit.
func (n *Newest) Include(key string, changed, limit time.Time) {
	if changed.After(n.Time) && !changed.After(limit) {
		*n = Newest{changed, key}
	}
}

// FindNewest changes nothing, and only finds [Result.Newest] for a time.
type FindNewest struct{ At time.Time }

func (t FindNewest) change(_ context.Context, o *object) error {
	include := func(v version) {
		o.result.Newest.Include(o.name.Key, time.Unix(0, v.cursor.Time), t.At)
		if v.written != 0 {
			o.result.Newest.Include(o.name.Key, time.Unix(0, v.written), t.At)
		}
	}
	include(versionOf(&o.current, time.Time{}))
	for _, v := range o.older {
		include(v)
	}
	return nil
}
