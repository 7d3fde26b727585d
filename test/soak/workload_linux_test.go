package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/testing/check"
	"github.com/foci-store/foci/test/churn"
)

const (
	replicatedBucket = "replicated"
	codedBucket      = "coded"
	versionedBucket  = "versioned"
	lockedBucket     = "locked"
	uploadsBucket    = "uploads" // uploadsBucket holds nothing but abandoned uploads.
	fileSystem       = "files"

	abandonedSize = 64 << 10
)

// bucketSetup creates the buckets.
var bucketSetup = []string{
	"bucket create " + replicatedBucket,
	"bucket create " + codedBucket + " --groups 1,2,3,4,5,6 --erasure 4+2 --erasure-min-size 16KiB",
	"bucket create " + versionedBucket + " --groups 1,2,3,4,5,6 --erasure 4+2 --encrypt",
	"bucket set " + versionedBucket + " --versioning enabled",
	"bucket create " + lockedBucket + " --object-lock",
	"bucket create " + uploadsBucket,
	"fs create " + fileSystem + " --groups 2,4,6 --trash-grace 10s",
}

// workload is the set of workers that use the cluster during the faults.
type workload struct {
	ledgers []*ledger
	churns  []*churn.Load // The churns overwrite, append to and remove the same keys again and again.
	// progress has a function for each worker, which returns the number of its successful operations.
	progress  map[string]func() int64
	failed    atomic.Int64
	abandoned atomic.Int64 // abandoned counts the uploads that have stored a part and will never be completed.

	cancel  context.CancelFunc
	workers sync.WaitGroup
}

func (s *soak) startWorkload(cl *client.Client, mountPoint string, more ...*ledger) {
	ctx, cancel := context.WithCancel(s.t.Context())
	w := &workload{progress: map[string]func() int64{}, cancel: cancel}
	s.load = w
	s.t.Cleanup(w.stop)
	session := cl.Session(client.SessionOptions{})
	w.ledgers = []*ledger{
		objectLedger(session, replicatedBucket), objectLedger(session, codedBucket),
		versionLedger(session, versionedBucket), versionLedger(session, lockedBucket), fileLedger(mountPoint),
	}
	w.ledgers = append(w.ledgers, more...)
	for i, l := range w.ledgers {
		l.rng, l.items = rand.New(rand.NewPCG(s.seed, uint64(i))), map[int]itemState{}
		s.startWorker(ctx, l.name, s.pace, l.step)
	}
	for _, bucket := range []string{replicatedBucket, codedBucket} {
		c := churn.Start(ctx, churn.Options{Session: session, Bucket: bucket, Workers: 1, Keys: 16, Sizes: []int{1 << 10, 8 << 10, 48 << 10}, Every: s.pace, Seed: s.seed})
		w.churns, w.progress["churn in "+bucket] = append(w.churns, c), c.Ops
	}
	r := &register{client: cl, began: time.Now(), rng: rand.New(rand.NewPCG(s.seed, uint64(len(w.ledgers))))}
	s.startWorker(ctx, "register", s.pace, r.step)
	s.startWorker(ctx, "uploads", s.uploadInterval(), func(ctx context.Context) error { return w.abandonUpload(ctx, session) })
}

// startWorker calls step at the given interval until ctx ends. It does not cancel a step that has begun.
func (s *soak) startWorker(ctx context.Context, name string, interval time.Duration, step func(context.Context) error) {
	var succeeded atomic.Int64
	s.load.progress[name] = succeeded.Load
	s.load.workers.Go(func() {
		repeat(ctx, interval, func() {
			switch err := step(context.WithoutCancel(ctx)); {
			case err == nil:
				succeeded.Add(1)
			case isViolation(err):
				s.t.Errorf("%s: %v", name, err)
			default:
				s.load.failed.Add(1)
				s.logf("an operation of the worker %s has failed: %.400s", name, strings.ReplaceAll(err.Error(), "\n", "; "))
			}
		})
	})
}

// isViolation reports whether neither a tolerated fault nor a stall can explain an error.
func isViolation(err error) bool {
	kind := foci.KindOf(err)
	return errors.Is(err, errViolation) || kind == foci.Corrupt || kind == foci.Protocol || kind == foci.Denied && !errors.Is(err, foci.ErrLocked)
}

// repeat calls f until ctx ends, and pauses for the given interval between the calls. After a slow call, it pauses for
// longer, so that the cluster's background work gets CPU time on an overloaded machine.
func repeat(ctx context.Context, interval time.Duration, f func()) {
	const slowdown, longestPause = 2, 5 * time.Second
	for ctx.Err() == nil {
		began := time.Now()
		f()
		wait.For(ctx, max(interval, min(slowdown*time.Since(began), longestPause)))
	}
}

func (w *workload) stop() {
	w.cancel()
	w.workers.Wait()
	for _, c := range w.churns {
		c.Stop()
	}
}

// operations returns the numbers of successful and of failed operations.
func (w *workload) operations() (succeeded, failed int64) {
	for _, count := range w.progress {
		succeeded += count()
	}
	for _, c := range w.churns {
		n, _, _ := c.Failed()
		failed += int64(n)
	}
	return succeeded, failed + w.failed.Load()
}

func (w *workload) abandonUpload(ctx context.Context, s *client.Session) error {
	u, err := s.Upload(foci.Name{Bucket: uploadsBucket, Key: "abandoned"})
	if err != nil {
		return err
	}
	if _, err := u.Part(ctx, 1, bytes.NewReader(make([]byte, abandonedSize)), abandonedSize); err != nil {
		return err
	}
	w.abandoned.Add(1)
	return nil
}

func nothingToClose() error { return nil }

func objectLedger(s *client.Session, bucket string) *ledger {
	return &ledger{name: bucket, shelf: &objectShelf{s, bucket}, open: func(_ context.Context, cl *client.Client) (shelf, func() error, error) {
		return &objectShelf{cl.Session(client.SessionOptions{}), bucket}, nothingToClose, nil
	}}
}

func versionLedger(s *client.Session, bucket string) *ledger {
	isLocked := bucket == lockedBucket
	shelfOf := func(s *client.Session) shelf { return &versionShelf{s, bucket, isLocked, map[int]client.VersionID{}} }
	return &ledger{name: bucket, shelf: shelfOf(s), isLocked: isLocked, open: func(_ context.Context, cl *client.Client) (shelf, func() error, error) {
		return shelfOf(cl.Session(client.SessionOptions{})), nothingToClose, nil
	}}
}

// fileLedger writes through the FUSE mount. Its comparisons bypass the caches of the mount and the kernel.
func fileLedger(mountPoint string) *ledger {
	return &ledger{name: fileSystem, shelf: &fileShelf{os.DirFS(mountPoint), mountPoint}, open: func(ctx context.Context, cl *client.Client) (shelf, func() error, error) {
		f, err := focifs.Open(ctx, cl, fileSystem, focifs.Options{CacheBytes: 16 << 20})
		if err != nil {
			return nil, nil, err
		}
		return &fileShelf{files: f}, f.Close, nil
	}}
}

// register lets two sessions put, get and remove one key at the same time, and checks that the history is linearizable.
type register struct {
	client  *client.Client
	began   time.Time
	rng     *rand.Rand
	round   int // Each round has its own key, which keeps the history short.
	history []check.Op
}

var roundOperations = size(40, 100)

func (r *register) step(ctx context.Context) error {
	name := foci.Name{Bucket: replicatedBucket, Key: fmt.Sprint("register/", r.round)}
	if len(r.history) >= roundOperations {
		if err := check.Register(r.history, patience); err != nil {
			return errors.Join(errViolation, err)
		}
		r.round, r.history = r.round+1, nil
		_, err := r.client.Session(client.SessionOptions{}).Remove(ctx, name)
		return err
	}
	ops, errs := make([]check.Op, 2), make([]error, 2)
	var both sync.WaitGroup
	for i := range ops {
		action := []check.Action{check.Put, check.Put, check.Get, check.Get, check.Remove}[r.rng.IntN(5)]
		ops[i] = check.Op{Client: i, Key: name.Key, Action: action, Value: fmt.Sprintf("<%d>", len(r.history)+i)}
		both.Go(func() { errs[i] = r.perform(ctx, name, &ops[i]) })
	}
	both.Wait()
	r.history = append(r.history, ops...)
	return errors.Join(errs...)
}

func (r *register) perform(ctx context.Context, name foci.Name, op *check.Op) (err error) {
	s := r.client.Session(client.SessionOptions{})
	op.Call = int64(time.Since(r.began))
	switch op.Action {
	case check.Put:
		_, err = s.Put(ctx, name, strings.NewReader(op.Value), int64(len(op.Value)), client.PutOptions{})
	case check.Remove:
		_, err = s.Remove(ctx, name)
	default:
		var content []byte
		if content, err = get(ctx, s, name, ""); errors.Is(err, errAbsent) {
			err = nil
		}
		op.Read = []string{string(content)}
	}
	op.Return = int64(time.Since(r.began))
	if err != nil {
		op.Outcome = check.Unknown
	}
	return err
}
