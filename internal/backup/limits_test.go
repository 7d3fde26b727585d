package backup

import (
	"bytes"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestRestoreOfExtremeValues saves and restores random versions whose names, sizes, metadata and locks
// are at their limits. A key's first version is written before its bucket has versioning.
func TestRestoreOfExtremeValues(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, from := start(t, 1)
		ctx, s, r := t.Context(), from.Session(client.SessionOptions{}), rand.New(rand.NewPCG(1, 2))
		keys := []string{"k", "/", " ", strings.Repeat("k", foci.MaxKeyLen), strings.Repeat("\x01", foci.MaxKeyLen), strings.Repeat("\U0010ffff", foci.MaxKeyLen/4)}
		sizes := []int{0, 1, foci.MaxPayload, foci.MaxPayload + 1}
		write := func(n foci.Name, size, meta int, o client.PutOptions) {
			o.Meta = client.Meta(random(meta, r.Uint64()))
			o.Encryption.Key = []string{"", client.DefaultKey}[r.IntN(2)]
			check[client.Result](t)(s.Put(ctx, n, bytes.NewReader(random(size, r.Uint64())), int64(size), o))
		}
		plain := []string{strings.Repeat("b", foci.MinBucketLen), strings.Repeat("b", foci.MaxBucketLen)}
		for i, k := range keys {
			write(foci.Name{Bucket: plain[i%2], Key: k}, sizes[i%len(sizes)], foci.MaxMetaLen, client.PutOptions{})
			write(key("%s", k), 1, 0, client.PutOptions{})
		}
		write(key("too much metadata for a version"), 1, foci.MaxMetaLen, client.PutOptions{})
		longest, quota := client.BucketLock{Mode: client.Compliance, Years: 100}, client.Quota{Bytes: math.MaxInt64, Objects: math.MaxInt64}
		must(t, from.SetBucket(ctx, "books", client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &longest, Quota: &quota}))
		must(t, from.SetBucket(ctx, plain[0], client.BucketSettings{Quota: &client.Quota{Bytes: 1, Objects: 1}}))
		end := time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)
		for i, until := range []time.Time{time.Unix(1, 0), time.Unix(0, math.MaxInt64), end.Add(-time.Microsecond), end.Add(-1)} {
			for j, k := range r.Perm(len(keys))[:testmain.Size(2, 3)] {
				lock := client.ObjectLock{Mode: []client.RetentionMode{client.Governance, client.Compliance}[r.IntN(2)], RetainUntil: until, LegalHold: r.IntN(2) == 0}
				write(key("%s", keys[k]), sizes[(i+2*j)%len(sizes)], r.IntN(2)*(foci.MaxMetaLen-200), client.PutOptions{Lock: lock})
			}
			write(key("%s", keys[i]), 0, 0, client.PutOptions{}) // This version gets the default retention.
			check[client.Result](t)(s.Delete(ctx, key("%s", keys[r.IntN(len(keys))]), client.Condition{}))
		}
		must(t, bucketlayout.SetPrefixQuota(ctx, from, "b", bucketlayout.PrefixQuotaOptions{Bytes: new(int64(1)), Buckets: new(int64(1)), MaxRetentionDays: new(int64(7))}))
		dir := t.TempDir()
		check[Report](t)(Save(ctx, from, dir, Options{}))
		_, to := start(t, 1)
		check[Report](t)(Restore(ctx, to, dir, Options{}))

		if got, want := bucketlayout.PrefixQuotas(to), bucketlayout.PrefixQuotas(from); !slices.Equal(got, want) {
			t.Errorf("the restored quotas of prefixes are %+v, want %+v", got, want)
		}
		restored := to.Session(client.SessionOptions{})
		for _, bucket := range append(plain, "books") {
			if !slices.Equal(versionsOf(t, restored, bucket), versionsOf(t, s, bucket)) {
				t.Errorf("bucket %s has other versions", bucket)
			}
			if got, want := to.Bucket(bucket), from.Bucket(bucket); !reflect.DeepEqual(got.Quota, want.Quota) || !reflect.DeepEqual(got.ObjectLock, want.ObjectLock) {
				t.Errorf("the restored bucket is %+v, want %+v", got, want)
			}
		}
		if got, want := locksOf(t, restored), locksOf(t, s); !slices.Equal(got, want) {
			t.Errorf("the restored locks are %q, want %q", got, want)
		}
	})
}
