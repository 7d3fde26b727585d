package accesslog

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/request"
)

// fakeStorage holds the settings and the delivered batches in memory. It can fail, or hang until its context ends.
type fakeStorage struct {
	mu        sync.Mutex
	records   map[string]*record
	errs      map[string]error // errs is indexed by "read BUCKET" and "deliver BUCKET".
	delivered []*batch
	checks    int
	gaps      []map[string]Gap
}

var errHang = errors.New("hang")

func (f *fakeStorage) enabled() bool { return true }

func (f *fakeStorage) set(bucket, target string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.records[bucket] = &record{Setting: Setting{TargetBucket: target}, text: target}
}

func (f *fakeStorage) fail(call string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.errs[call] = err
}

func (f *fakeStorage) call(ctx context.Context, name string, do func()) error {
	f.mu.Lock()
	err := f.errs[name]
	if err == nil {
		do()
	}
	f.mu.Unlock()
	if errors.Is(err, errHang) {
		<-ctx.Done()
	}
	return err
}

func (f *fakeStorage) readForCache(ctx context.Context, bucket string) (r *record, err error) {
	err = f.call(ctx, "read "+bucket, func() { r = f.records[bucket] })
	return r, err
}

func (f *fakeStorage) deliver(ctx context.Context, b *batch) error {
	b.name = foci.Name{Bucket: b.record.TargetBucket, Key: "log"}
	return f.call(ctx, "deliver "+b.bucket, func() { f.delivered = append(f.delivered, b) })
}

func (f *fakeStorage) withdraw(ctx context.Context, _ *record, _ foci.Name, _ [md5.Size]byte) error {
	return f.call(ctx, "withdraw", func() { f.checks++ })
}

func (f *fakeStorage) saveGaps(ctx context.Context, gaps map[string]Gap) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return f.call(ctx, "save gaps", func() { f.gaps = append(f.gaps, gaps) })
}

// rig is a Logger in a synctest bubble. The buckets "one" and "two" have logging.
type rig struct {
	*Logger
	t    *testing.T
	fake *fakeStorage
	log  bytes.Buffer
}

func withRig(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, fake: &fakeStorage{records: map[string]*record{}, errs: map[string]error{}}}
		r.fake.set("one", "logs")
		r.fake.set("two", "logs")
		r.Logger = newLogger(Config{Log: slog.New(slog.NewTextHandler(&r.log, nil))}, r.fake)
		defer r.Close()
		test(r)
	})
}

func newRequest(bucket, key string) *request.Request {
	r := request.New(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/"+bucket, nil))
	r.Bucket, r.Key = bucket, key
	return &r
}

// get records n requests, whose lines have about 1 KiB.
func (r *rig) get(bucket string, n int) {
	req := newRequest(bucket, strings.Repeat("k", 900))
	for range n {
		r.Record(req, false, time.Now(), nil)
	}
}

func (r *rig) after(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (r *rig) want(delivered, waiting int64, lost map[string]int64) {
	r.t.Helper()
	c := r.cfg.Counters
	got := c.Lost()
	maps.DeleteFunc(got, func(_ string, n int64) bool { return n == 0 })
	if c.Delivered() != delivered || c.Waiting() != waiting || !maps.Equal(got, lost) {
		r.t.Fatalf("%d delivered, %d waiting, lost %v; want %d, %d, %v", c.Delivered(), c.Waiting(), got, delivered, waiting, lost)
	}
}

func TestLinesAreBatchedBySettingAndDay(t *testing.T) {
	withRig(t, func(r *rig) {
		r.get("one", 2)
		r.get("other", 5)
		r.after(defaultInterval / 2)
		r.get("one", 1)
		r.after(2 * time.Second)
		r.want(0, 3, nil)

		r.fake.set("one", "elsewhere")
		r.get("one", 1)
		r.after(defaultInterval)
		r.want(4, 0, nil)

		r.after(time.Until(dayOf(time.Now()).Add(24*time.Hour - time.Second)))
		r.get("one", 1)
		r.after(time.Second)
		r.get("one", 1)
		r.after(2 * defaultInterval)
		var got []string
		for _, b := range r.fake.delivered {
			got = append(got, fmt.Sprint(b.name.Bucket, " ", b.day.Day(), " ", bytes.Count(b.text, []byte("\n"))))
		}
		if want := "logs 1 3, elsewhere 1 1, elsewhere 1 1, elsewhere 2 1"; strings.Join(got, ", ") != want {
			r.t.Errorf("the objects are %q, want %q", got, want)
		}
		if len(r.held)+len(r.queues)+r.heldBytes+r.queuedBytes != 0 || r.fake.checks != 8 {
			r.t.Errorf("the idle logger holds %v and %v, after %d checks of targets", r.held, r.queues, r.fake.checks)
		}
	})
}

func TestStuckTargetLosesOnlyItsOwnLines(t *testing.T) {
	withRig(t, func(r *rig) {
		r.fake.fail("deliver one", errHang)
		r.get("one", 1)
		synctest.Wait()
		began := time.Now()
		const sent = 20_000
		r.get("one", sent-1)
		if waited := time.Since(began); waited != 0 || r.queuedBytes > maxQueue() {
			r.t.Fatalf("the requests waited for %v, and %d bytes are queued", waited, r.queuedBytes)
		}
		r.get("two", 3)
		r.after(defaultInterval)
		kept := r.cfg.Counters.Waiting()
		r.want(3, kept, map[string]int64{"overflow": sent - kept})

		r.fake.fail("deliver one", nil)
		r.after(5 * time.Minute)
		r.want(3+kept, 0, map[string]int64{"overflow": sent - kept})
		for _, b := range r.fake.delivered {
			if len(b.text) > maxObject {
				r.t.Errorf("an object has %d bytes", len(b.text))
			}
		}
		if text := r.log.String(); !strings.Contains(text, "bucket=one cause=overflow") || strings.Count(text, "\n") > 2 {
			r.t.Errorf("the log is %.1000s", text)
		}
	})
}

func TestLinesWaitForTheirSetting(t *testing.T) {
	withRig(t, func(r *rig) {
		r.fake.fail("read one", foci.NoQuorum)
		r.fake.fail("read other", foci.NoQuorum)
		r.get("one", 2)
		r.get("other", 20_000)
		r.get("one", 1)
		r.after(time.Minute)
		if r.heldBytes > maxHeld {
			r.t.Fatalf("%d bytes are held", r.heldBytes)
		}
		r.fake.fail("read one", nil)
		r.fake.fail("read other", nil)
		r.after(5 * time.Minute)
		r.want(2, 0, map[string]int64{"overflow": 1}) // The bucket without logging has lost nothing.
	})
}

func TestFailuresAreCounted(t *testing.T) {
	withRig(t, func(r *rig) {
		r.fake.fail("deliver one", denied("no"))
		r.fake.fail("deliver two", foci.NoQuorum)
		r.fake.fail("read other", foci.Corrupt)
		r.get("one", 1)
		r.get("two", 2)
		r.get("other", 3)
		r.after(defaultInterval)
		r.want(0, 2, map[string]int64{"denied": 1})
		r.after(3 * maxRetryTime)
		r.want(0, 0, map[string]int64{"denied": 1, "failed": 2, "unknown_setting": 3})
	})
}

func TestCloseDelivers(t *testing.T) {
	withRig(t, func(r *rig) {
		r.fake.fail("deliver two", errHang)
		r.get("one", 2)
		r.get("two", 1)
		began := time.Now()
		r.Close()
		r.want(2, 0, map[string]int64{"failed": 1})
		if took := time.Since(began); took != closeTimeout || !strings.Contains(r.log.String(), "bucket=two cause=failed lines=1") {
			r.t.Errorf("Close took %v, and logged %q", took, r.log.String())
		}
		if len(r.fake.gaps) != 1 || r.fake.gaps[0]["two"].Time.IsZero() {
			r.t.Errorf("Close stored the gaps %v", r.fake.gaps)
		}
	})
}

func BenchmarkRecord(b *testing.B) {
	for _, bucket := range []string{"without-logging", "with-logging"} {
		b.Run(bucket, func(b *testing.B) {
			fake := &fakeStorage{records: map[string]*record{}, errs: map[string]error{"deliver with-logging": denied("discard")}}
			fake.set("with-logging", "logs")
			l := newLogger(Config{Log: slog.New(slog.DiscardHandler)}, fake)
			defer l.Close()
			r, began := newRequest(bucket, "photos/2026/cat.jpg"), time.Now()
			r.Sent.Header.Set("User-Agent", "aws-sdk-go-v2/1.36.3 ua/2.1 os/linux lang/go#1.26 md/GOOS#linux md/GOARCH#amd64 api/s3#1.79.3")
			b.ReportAllocs()
			for b.Loop() {
				l.Record(r, false, began, nil)
			}
		})
	}
}
