package volume

import (
	"context"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
)

// outageAfter is how long a request must go unanswered before the cluster counts as unavailable.
const outageAfter = 3 * time.Second

// Outage reports whether requests for metadata have stopped reaching a quorum.
func (v *Volume) Outage() (outage bool) {
	v.update(func(m *mount.Machine) { outage = m.Unanswered() >= outageAfter })
	return outage
}

// WaitObserver is an optional interface of the context of [Reader.ReadAt].
type WaitObserver interface {
	// WaitsFor reports why the read cannot continue. It may run under the volume's lock.
	WaitsFor(mount.Wait)
}

func observeWait(ctx context.Context, w mount.Wait) {
	if o, ok := ctx.(WaitObserver); ok {
		o.WaitsFor(w)
	}
}
