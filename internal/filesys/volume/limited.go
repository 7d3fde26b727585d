package volume

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/core/rate"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// The limits of [Options.Limited], in addition to those of the machine.
const (
	// MaxLimitedObject is the size of the largest object that a limited volume reads.
	MaxLimitedObject = 8 << 20
	// maxLargeBytes limits the total size of the objects that are larger than largeObject, because the machine reads
	// many objects at once.
	largeObject, maxLargeBytes = 1 << 20, 64 << 20
	// limitedCache is the size of the page cache.
	limitedCache = 32 << 20

	requestsPerSecond, bytesPerSecond = 2000, 16 << 20
	// burst is how far requests may temporarily exceed the rate limits. It keeps the limits from prolonging a freeze.
	burst = 10 * time.Second
)

// MaxRecord is far above the size of any valid superblock or session object.
const MaxRecord = 64 << 10

// ReadObject reads one object of a file system. It fails with Corrupt if the object has more bytes than the limit,
// or has no intact copy.
func ReadObject(ctx context.Context, c *client.Client, bucket, key string, limit int64) ([]byte, foci.Version, error) {
	n := foci.Name{Bucket: bucket, Key: key}
	data, version, err := getObject(ctx, session(c), n, upTo(limit))
	if IsDamaged(err) && foci.KindOf(err) != foci.Corrupt {
		err = &foci.Error{Kind: foci.Corrupt, Where: n.String(), Msg: "no replica has an intact copy", Err: foci.Cause(err)}
	}
	return data, version, err
}

// sizeCheck decides whether an object may be read into memory.
type sizeCheck func(n foci.Name, size int64) error

func upTo(limit int64) sizeCheck {
	return func(n foci.Name, size int64) error {
		if size > limit {
			return foci.Errorf(foci.Corrupt, "%s has %d bytes, which is too large for an object of a file system", n, size)
		}
		return nil
	}
}

// budget holds the usage of a limited volume.
type budget struct {
	mu         sync.Mutex
	rate       rate.Limiter
	factor     int64 // factor is [Options.RateFactor].
	largeBytes int64
}

func (b *budget) setFactor(factor int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.factor = factor
}

// charge counts an amount against a rate, and returns how far the volume has run ahead of its rate limits. b.mu must be
// held.
func (b *budget) charge(amount, perSecond int64) time.Duration {
	return b.rate.Charge(time.Now(), rate.Cost(amount, perSecond*max(b.factor, 1)))
}

// pace delays a request of a limited volume that has exceeded its rate limits. Heartbeats are never delayed.
func (v *Volume) pace(r *mount.Request) {
	if !v.limited || r.Kind == mount.Swap && strings.HasPrefix(r.Key, fsformat.SessionPrefix) {
		return
	}
	v.budget.mu.Lock()
	debt := v.budget.charge(1, requestsPerSecond)
	v.budget.mu.Unlock()
	if debt > burst {
		_ = v.sleep(v.ctx, debt-burst) // If the volume stops, the request fails too.
	}
}

// checkSize is the sizeCheck for the machine's requests. If an object is too large, a limited volume stops before the
// machine sees the error. The machine would otherwise treat an intact object as damaged.
func (v *Volume) checkSize(n foci.Name, size int64) error {
	if !v.limited {
		return upTo(maxObject)(n, size)
	}
	b := &v.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if size > largeObject {
		b.largeBytes += size
	}
	if size > MaxLimitedObject || b.largeBytes > maxLargeBytes {
		v.giveUp(fmt.Sprintf("%s has %d bytes, which is too large", n, size))
		return context.Canceled
	}
	b.charge(size, bytesPerSecond)
	return nil
}

// giveUp stops a limited volume as if its process had crashed.
func (v *Volume) giveUp(why any) {
	bucket := v.store.bucket
	v.stop(&foci.Error{
		Kind: foci.TooLarge, Where: "file system " + bucket, Msg: fmt.Sprint("the node stopped its session: ", why),
		Fix: "run foci fs check " + bucket + ", which has no such limits",
	})
}

// contain recovers from a panic in the machine of a limited volume. It stops the volume, so that the process does not
// crash. Defer contain while v.mu is held. If err is not nil, contain sets it after a panic.
func (v *Volume) contain(err *error) {
	if !v.limited {
		return
	}
	if r := recover(); r != nil {
		v.stopped = true
		if v.giveUp(r); err != nil {
			*err = context.Cause(v.ctx)
		}
	}
}

// stopMachine frees the machine's tasks. v.mu must be held.
func (v *Volume) stopMachine() {
	defer v.contain(nil)
	v.machine.Stop()
}
