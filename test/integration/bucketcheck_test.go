package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/bucketcheck"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const (
	codedBucket = "media"
	largeSize   = 600 << 10
)

// codedRig is a cluster of six nodes with a versioned bucket that has the code 4+2.
type codedRig struct {
	*testcluster.Cluster
	t      *testing.T
	client *client.Client
	s      *client.Session
}

func newCodedRig(t *testing.T) *codedRig {
	f := &codedRig{t: t}
	// If a version is replaced right after it is written, a slow replica receives that version only by anti-entropy.
	configure := func(_ int, cfg *node.Config) { cfg.CompareEvery = time.Second }
	f.Cluster = testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(6), Groups: 6, Change: configure})
	f.client = dial(t, client.Config{Remotes: f.Addrs})
	f.s = f.client.Session(client.SessionOptions{})
	f.must(nil, f.client.CreateBucket(t.Context(), codedBucket, client.BucketOptions{Erasure: "4+2"}))
	f.must(nil, f.client.SetBucket(t.Context(), codedBucket, client.BucketSettings{Versioning: client.VersioningEnabled}))
	return f
}

func (f *codedRig) must(_ any, err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func codedName(key string) foci.Name { return foci.Name{Bucket: codedBucket, Key: key} }

func zeros(size int) io.Reader { return bytes.NewReader(make([]byte, size)) }

func (f *codedRig) put(key string, size int) client.VersionID {
	f.t.Helper()
	r, err := f.s.Put(f.t.Context(), codedName(key), zeros(size), int64(size), client.PutOptions{})
	f.must(nil, err)
	return r.VersionID
}

// fill stores each kind of object. It returns the ID of the noncurrent version of the key "replaced".
func (f *codedRig) fill() client.VersionID {
	ctx := f.t.Context()
	f.put("small", 10)
	f.put("large", largeSize)
	f.must(f.s.Copy(ctx, codedName("copy"), codedName("large"), client.CopyOptions{}))
	f.put("deleted", largeSize)
	f.must(f.s.Remove(ctx, codedName("deleted")))
	f.must(f.s.DeleteVersion(ctx, codedName("erased"), f.put("erased", largeSize)))
	f.put("appended", 10)
	f.must(f.s.Append(ctx, codedName("appended"), zeros(largeSize), largeSize))

	u, err := f.s.Upload(codedName("multipart"))
	f.must(nil, err)
	first, errFirst := u.Part(ctx, 1, zeros(100), 100)
	second, errSecond := u.Part(ctx, 2, zeros(largeSize), largeSize)
	f.must(nil, errors.Join(errFirst, errSecond))
	f.must(u.Complete(ctx, []client.Part{first, second}, client.PutOptions{}))

	old := f.put("replaced", largeSize)
	f.put("replaced", 10)
	testwait.Until(f.t, time.Minute, "all copies are shrunk", func() error {
		if r, err := bucketlayout.RedundancyOf(ctx, f.s, codedBucket); err != nil || r.WaitingBytes > 0 || r.MissingShards > 0 || r.DiskPerByte > 1.6 {
			return fmt.Errorf("the redundancy is %+v (%w)", r, err)
		}
		return nil
	})
	return old
}

// check returns the keys by state and spare. The key of a noncurrent version ends in an asterisk.
func (f *codedRig) check(prefix string, timeout time.Duration) (found string, all []bucketcheck.Result, sum bucketcheck.Summary) {
	f.t.Helper()
	keys := map[string][]string{}
	sum, err := bucketcheck.Run(f.t.Context(), f.client, bucketcheck.Options{Bucket: codedBucket, Prefix: prefix, Timeout: timeout}, func(r bucketcheck.Result) error {
		all = append(all, r)
		if !r.Latest {
			r.Key += "*"
		}
		state := fmt.Sprint(r.State, " ", r.Spare)
		keys[state] = append(keys[state], r.Key)
		return nil
	})
	f.must(nil, err)
	return strings.TrimPrefix(fmt.Sprint(keys), "map"), all, sum
}

func TestCheckListsAffectedVersions(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		const every = "[appended copy deleted* large multipart replaced replaced* small]"
		f := newCodedRig(t)
		old := f.fill()
		await := func(prefix, want string, down int) (all []bucketcheck.Result) {
			t.Helper()
			// A replica may still be storing a write, and a busy node may exceed the short timeout.
			testwait.Until(t, time.Minute, want, func() error {
				got, results, sum := f.check(prefix, time.Second)
				if all = results; got != want || len(sum.Unavailable) != down || sum.Partial != (down > 2) {
					return fmt.Errorf("got %s and %+v", got, sum)
				}
				for _, r := range results {
					if r.Lacking != down {
						return fmt.Errorf("got %+v, want %d lacking groups", r, down)
					}
				}
				return nil
			})
			return all
		}
		await("", "[healthy 2:"+every+"]", 0)
		await("repl", "[healthy 2:[replaced replaced*]]", 0)

		f.must(nil, errors.Join(f.Stop(0), f.Stop(5)))
		await("", "[reduced 0:"+every+"]", 2)
		f.put("written later", largeSize) // The fallback stores full copies, which need no other shards.

		f.must(nil, f.Stop(1))
		all := await("", "[no quorum -1:[replaced small written later] unreadable -1:[appended copy deleted* large multipart replaced*]]", 3)
		if want := (bucketcheck.Result{Key: "replaced", Version: old, Size: largeSize, State: bucketcheck.Unreadable, Spare: -1, Lacking: 3}); !slices.Contains(all, want) {
			t.Errorf("%+v lacks %+v", all, want)
		}
	})
}

func TestCheckPagesAndErrors(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newCodedRig(t)
		const keys = 260 // The listing needs two pages.
		var puts []*client.Future[client.Result]
		for i := range keys {
			puts = append(puts, f.s.PutAsync(t.Context(), codedName(fmt.Sprintf("%03d", i)), zeros(1), 1, client.PutOptions{}, nil))
		}
		for _, p := range puts {
			f.must(p.Wait(t.Context()))
		}
		if _, all, _ := f.check("", time.Minute); len(all) != keys || !slices.IsSortedFunc(all, func(a, b bucketcheck.Result) int { return strings.Compare(a.Key, b.Key) }) {
			t.Errorf("got %d results, want %d in the order of their keys", len(all), keys)
		}
		for want, o := range map[foci.Kind]bucketcheck.Options{
			foci.Busy:     {Bucket: codedBucket},
			foci.NotFound: {Bucket: "absent"},
			foci.Invalid:  {Bucket: codedBucket, Prefix: strings.Repeat("x", foci.MaxKeyLen+1)},
		} {
			o.Timeout = time.Minute
			_, err := bucketcheck.Run(t.Context(), f.client, o, func(bucketcheck.Result) error { return foci.Errorf(foci.Busy, "the output is blocked") })
			if foci.KindOf(err) != want {
				t.Errorf("got %v, want the kind %v", err, want)
			}
		}
	})
}

// TestCheckDoesNotWaitForStoppedNode fails by its deadline if the check waits for the timeout.
func TestCheckDoesNotWaitForStoppedNode(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newCodedRig(t)
		f.put("small", 10)
		f.must(nil, f.Stop(5))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		sum, err := bucketcheck.Run(ctx, f.client, bucketcheck.Options{Bucket: codedBucket, Timeout: time.Hour}, func(bucketcheck.Result) error { return nil })
		if err != nil || len(sum.Unavailable) != 1 || !strings.Contains(sum.Unavailable[0], "node n6") || sum.Versions[bucketcheck.Reduced] != 1 {
			t.Errorf("got %+v, %v", sum, err)
		}
	})
}

func TestCheckOfCompressedCodedBucket(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newCodedRig(t)
		f.must(nil, f.client.SetBucket(t.Context(), codedBucket, client.BucketSettings{Compression: client.CompressionOn}))
		f.put("put", 200<<10)
		f.put("chunked", largeSize)
		testwait.Until(t, time.Minute, "the objects are compressed", func() error {
			u, err := f.s.Usage(t.Context(), codedBucket)
			if err == nil && (u.TotalBytes() < largeSize || u.StoredBytes > u.TotalBytes()/2) {
				return fmt.Errorf("the usage is %+v", u)
			}
			return err
		})
		await := func(want string) {
			t.Helper()
			testwait.Until(t, time.Minute, want, func() error {
				got, results, _ := f.check("", time.Second)
				if got != want {
					return fmt.Errorf("got %s from %+v", got, results)
				}
				return nil
			})
		}
		await("[healthy 2:[chunked put]]")
		f.must(nil, errors.Join(f.Stop(0), f.Stop(5)))
		await("[reduced 0:[chunked put]]")
	})
}
