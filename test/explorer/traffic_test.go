package explorer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
)

const (
	// requestLimit is longer than the 30 s for which a gateway waits for a quorum.
	requestLimit = 45 * time.Second
	// keys is the number of keys in each bucket.
	keys = 10
	// hugeWrites limits the objects of several chunks in a life, because each costs as much as a hundred small objects.
	hugeWrites = 3
)

// bucket is a bucket of the cluster under test.
type bucket struct {
	bucketPlan
	// isVersioned reports that versioning is enabled, and wasVersioned that it is enabled or suspended.
	isVersioned, wasVersioned atomic.Bool
	// isFrozen reports that a change of the versioning has an unknown outcome, so the model could not judge a write.
	isFrozen    atomic.Bool
	isMirrored  atomic.Bool
	isEncrypted bool // isEncrypted reports that the bucket has always had default encryption.
	// gainsEncryption reports that default encryption was switched on, so that an upload may be refused for its plain parts.
	gainsEncryption atomic.Bool

	mu       sync.Mutex
	versions []version // versions lists the acknowledged versions, including those that were deleted since.
}

type version struct {
	key, name, id string
	mode          minio.RetentionMode
	lockedUntil   time.Time
	hold          *atomic.Int32 // hold is the state of the legal hold, such as [held].
	// mayBeBypassed reports that a deletion has bypassed the retention, or may have. Deleting a missing version succeeds,
	// whatever lock it had.
	mayBeBypassed *atomic.Bool
}

func (b *bucket) path(key string) string { return b.Name + "/" + key }

// refusals lists the error codes with which the bucket may refuse a valid write.
func (b *bucket) refusals() (codes []string) {
	if b.Quota > 0 {
		codes = append(codes, "QuotaExceeded")
	}
	if b.gainsEncryption.Load() {
		codes = append(codes, "InvalidPart")
	}
	return codes
}

func (b *bucket) addVersion(v version) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.versions = append(b.versions, v)
}

func (b *bucket) knownVersions() []version {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.versions)
}

func keyName(i int) string { return fmt.Sprint("k", i) }

// drawKey prefers the first keys, so that clients compete for some keys while other keys keep their content for long.
func drawKey(r *rand.Rand) string { return keyName(r.IntN(1 + r.IntN(keys))) }

// drawSize draws from the sizes that Foci stores differently: as copies, as shards and as chunks.
func (l *life) drawSize(r *rand.Rand) int {
	switch n := r.IntN(100); {
	case n < 3 && l.plan.uses("huge") && l.hugeWrites.Add(1) <= hugeWrites:
		return pick(r, []int{foci.MaxPayload, minPart}) + r.IntN(1000)
	case n < l.plan.LargePercent:
		return 257<<10 + r.IntN(50_000)
	case n%4 == 0:
		return 16<<10 + r.IntN(60_000)
	}
	return 1 + r.IntN(2000)
}

// thinkTime is mostly so short that requests overlap with each other, and with the step's action.
func thinkTime(r *rand.Rand) time.Duration {
	return time.Duration(r.Int64N(int64(pick(r, []time.Duration{100 * time.Microsecond, 2 * time.Millisecond, 20 * time.Millisecond, time.Second}))))
}

// busy starts a few clients in the background, and returns while they are working.
func (l *life) busy(r *rand.Rand) {
	gateways := l.site.gateways()
	for range min(3, 3*len(gateways)) {
		c, own := pick(r, gateways).s3(clientUser), fork(r)
		l.clients.Go(func() {
			defer c.close()
			var err error
			for i := 1 + own.IntN(6); i > 0 && err == nil; i-- {
				time.Sleep(thinkTime(own))
				err = c.request(own)
			}
		})
	}
	for i := r.IntN(3); i > 0 && l.plan.uses("files"); i-- {
		run, own := l.site.mounter(fileSystem), fork(r)
		l.clients.Go(func() { _ = run(func(m mount) error { return m.work(own) }) }) // The model has the outcomes.
	}
	time.Sleep(thinkTime(r) / 2)
}

// contend lets clients replace one key conditionally at the same moment. The key may be absent.
func (l *life) contend(r *rand.Rand) {
	b, key, gateways := pick(r, l.buckets), drawKey(r), l.site.gateways()
	if len(gateways) == 0 || b.isFrozen.Load() {
		return
	}
	if r.IntN(2) == 0 { // The model has the outcomes of all these requests.
		_ = withClient(pick(r, gateways), func(ctx context.Context, c *s3Client) error { return c.remove(ctx, b, key) })
	}
	for range 3 {
		m, size := pick(r, gateways), l.drawSize(r)
		l.clients.Go(func() {
			_ = withClient(m, func(ctx context.Context, c *s3Client) error { return c.swap(ctx, b, key, size) })
		})
	}
}

// request sends a random request.
func (c *s3Client) request(r *rand.Rand) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestLimit)
	defer cancel()
	b, key := pick(r, c.buckets), drawKey(r)
	versions := b.knownVersions()
	switch n := r.IntN(20); {
	case n < 2:
		return c.checkListing(ctx, b, minio.ListObjectsOptions{WithVersions: n == 0, UseV1: r.IntN(2) == 0, MaxKeys: pick(r, []int{0, 3})}, false)
	case n < 4 && len(versions) > 0:
		return c.readVersion(ctx, b, pick(r, versions))
	case n == 4:
		first := r.IntN(pick(r, []int{100, 20_000, 280_000}))
		return c.readRange(ctx, b, key, first, first+1+r.IntN(pick(r, []int{10, 100_000, 2 * minPart})))
	case n < 8 || b.isFrozen.Load():
		_, _, err := c.read(ctx, b, key)
		return err
	case n < 10 && len(versions) > 0:
		v := pick(r, versions)
		if time.Until(v.lockedUntil) > requestLimit {
			c.shortenRetention(ctx, b, v)
		}
		if b.IsLocked && r.IntN(2) == 0 && !b.isMirrored.Load() { // A mirror never weakens the lock of its copy.
			admin := c.gateway.s3(adminUser)
			defer admin.close()
			if r.IntN(2) == 0 {
				return admin.toggleHold(ctx, b, v)
			}
			return admin.deleteVersion(ctx, b, v, true)
		}
		return c.deleteVersion(ctx, b, v, false)
	case n < 11:
		return c.remove(ctx, b, key)
	case n < 13 && c.plan.uses("conditions"):
		return c.swap(ctx, b, key, c.drawSize(r))
	}
	return c.put(ctx, r, b, key)
}

// put stores new content in a random way.
func (c *s3Client) put(ctx context.Context, r *rand.Rand, b *bucket, key string) error {
	how, size := (*s3Client).putWhole, c.drawSize(r)
	switch n := r.IntN(5); {
	case n == 0 && c.plan.uses("multipart"):
		how = (*s3Client).putParts
	case n == 1 && c.plan.uses("copies"):
		how = pick(r, []upload{(*s3Client).putCopy, (*s3Client).putRanges})
		if c.plan.uses("huge") && c.hugeWrites.Add(1) <= hugeWrites { // Only a copy of several chunks can share some of them.
			size = minPart + 1 + r.IntN(100_000)
		}
	}
	var o minio.PutObjectOptions
	if b.IsLocked {
		o = drawLock(r)
	}
	return c.write(ctx, b, key, size, how, o, nil)
}

// withClient runs requests through one gateway, one after the other.
func withClient(m *machine, use func(context.Context, *s3Client) error) error {
	return withUser(m, clientUser, use)
}

func withUser(m *machine, user string, use func(context.Context, *s3Client) error) error {
	c := m.s3(user)
	defer c.close()
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	if err := use(ctx, c); err != nil {
		return fmt.Errorf("through the gateway of %s: %w", m, err)
	}
	return nil
}

// fill writes most keys of every bucket.
func (l *life) fill(r *rand.Rand, m *machine) error {
	return withClient(m, func(ctx context.Context, c *s3Client) error {
		for _, b := range l.buckets {
			for i := r.IntN(3); i < keys && !b.isFrozen.Load(); i++ {
				if err := c.put(ctx, r, b, keyName(i)); err != nil {
					return fmt.Errorf("writing %s: %w", b.path(keyName(i)), err)
				}
			}
		}
		return nil
	})
}

// readAll lists every bucket and reads every key, and stops at the first error.
func (l *life) readAll(m *machine) error {
	return withClient(m, func(ctx context.Context, c *s3Client) error {
		for _, b := range l.buckets {
			for i := range keys {
				if _, _, err := c.read(ctx, b, keyName(i)); err != nil {
					return fmt.Errorf("reading %s: %w", b.path(keyName(i)), err)
				}
			}
			if err := c.checkListing(ctx, b, minio.ListObjectsOptions{WithVersions: true}, false); err != nil {
				return fmt.Errorf("listing %s: %w", b.Name, err)
			}
		}
		return nil
	})
}

// probe reads everything, and sends a few other requests. All must succeed if the cluster has its quorums.
func (l *life) probe(r *rand.Rand) {
	_ = l.demand("availability", func() error { // Without quorums, the requests may fail.
		members := l.site.members()
		if len(members) == 0 {
			return errors.New("no gateway runs")
		}
		m := pick(r, members)
		err := l.readAll(m)
		for i := 0; i < 4 && err == nil; i++ {
			err = withClient(m, func(_ context.Context, c *s3Client) error { return c.request(r) })
		}
		if err == nil && l.plan.uses("files") && l.fullDisks.Load() == 0 {
			err = l.site.mounter(fileSystem)(func(m mount) error { return m.work(r) })
		}
		l.logf("probe: %v", err)
		return err
	})
	if members := l.site.members(); len(members) > 0 {
		l.checkPresentation(members[0])
	}
}
