package fs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/check"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// sharedSize is the size of an object that is large enough to share its chunks with a copy.
const sharedSize = 9 << 20

// loadPause spaces the calls of each caller, to keep the history small enough to check.
var loadPause = sized(250*time.Millisecond, 40*time.Millisecond)

var (
	versionedBuckets = []string{"versioned", "governed", "encrypted"}
	// registers lists the objects whose history is checked. All writes to a key named "swapped" are conditional.
	registers = []foci.Name{
		{Bucket: "plain", Key: "overwritten"},
		{Bucket: "plain", Key: "swapped"},
		{Bucket: "versioned", Key: "overwritten"},
		{Bucket: "versioned", Key: "swapped"},
	}
	sharedCopy = foci.Name{Bucket: "plain", Key: "copy"}
)

// objectLoad adds versions to the versioned buckets, and races puts, gets and swaps on the registers.
type objectLoad struct {
	*cluster
	session *client.Session
	began   time.Time
	serial  atomic.Int64 // serial makes each written value unique.

	mu       sync.Mutex
	history  []check.Op
	versions []storedVersion
}

// storedVersion is an acknowledged write to a versioned bucket.
type storedVersion struct {
	name    foci.Name
	id      client.VersionID
	content []byte
}

func newObjectLoad(c *cluster) *objectLoad {
	c.foci("bucket", "create", "versioned")
	c.foci("bucket", "create", "governed", "--object-lock", "--default-retention", "governance:1d")
	c.foci("bucket", "create", "encrypted", "--encrypt")
	for _, bucket := range versionedBuckets {
		c.foci("bucket", "set", bucket, "--versioning", "enabled")
	}
	l := &objectLoad{cluster: c, session: c.dial().Session(client.SessionOptions{}), began: time.Now()}
	ctx, source := c.t.Context(), foci.Name{Bucket: "plain", Key: "source"}
	_, err := l.session.Put(ctx, source, bytes.NewReader(content(0, sharedSize)), sharedSize, client.PutOptions{})
	must(c.t, err)
	if r, err := l.session.Copy(ctx, sharedCopy, source, client.CopyOptions{}); err != nil || !r.Shared {
		c.t.Fatalf("the copy does not share chunks: %+v, %v", r, err)
	}
	_, err = l.session.Remove(ctx, source) // Only the copy keeps the chunks alive.
	must(c.t, err)
	return l
}

// start runs the load until stop is called.
func (l *objectLoad) start() (stop func()) {
	var stopped atomic.Bool
	var callers sync.WaitGroup
	began := time.Now()
	for _, call := range []func(int){l.addVersion, l.useRegister, l.useRegister, l.useRegister} {
		callers.Go(func() {
			for round := 0; !stopped.Load(); round++ {
				call(round)
				// The callers wake at the same time, so that their calls race even under a light load.
				time.Sleep(slowed(loadPause, began) - time.Since(began)%loadPause)
			}
		})
	}
	return func() { stopped.Store(true); callers.Wait() }
}

// advance waits until the load has stored several more versions.
func (l *objectLoad) advance() {
	count := func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.versions)
	}
	goal := count() + 2*len(versionedBuckets)
	testwait.True(l.t, patience, "the load makes progress", func() bool { return count() >= goal })
}

func (l *objectLoad) addVersion(round int) {
	n := foci.Name{Bucket: versionedBuckets[round%len(versionedBuckets)], Key: fmt.Sprint("key-", round%7)}
	data := content(int(l.serial.Add(1)), 1000)
	r, err := l.session.Put(l.t.Context(), n, bytes.NewReader(data), int64(len(data)), client.PutOptions{})
	if err != nil { // With one or two groups, a killed node leaves no quorum.
		l.t.Logf("put %v: %v", n, err)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.versions = append(l.versions, storedVersion{n, r.VersionID, data})
}

// useRegister reads a random register and then writes it.
func (l *objectLoad) useRegister(int) {
	n := registers[rand.IntN(len(registers))]
	old, info, err := l.readRegister(l.session, n)
	if err != nil {
		return
	}
	op := check.Op{Key: n.String(), Action: check.Put, Value: fmt.Sprintf("<%d>", l.serial.Add(1)), Call: l.now()}
	var o client.PutOptions
	if n.Key == "swapped" {
		op.Action, op.Expected = check.Swap, []string{old}
		o.IfAbsent, o.IfVersion = old == "", info.Version
	}
	_, err = l.session.Put(l.t.Context(), n, strings.NewReader(op.Value), int64(len(op.Value)), o)
	l.record(op, err)
}

// readRegister reads a register and records the read. A missing object reads as empty.
func (l *objectLoad) readRegister(s *client.Session, n foci.Name) (string, client.Info, error) {
	op := check.Op{Key: n.String(), Action: check.Get, Call: l.now()}
	data, info, err := l.read(s, n, client.GetOptions{})
	if foci.KindOf(err) == foci.NotFound {
		err = nil
	}
	op.Read = []string{string(data)}
	l.record(op, err)
	return string(data), info, err
}

func (l *objectLoad) read(s *client.Session, n foci.Name, o client.GetOptions) ([]byte, client.Info, error) {
	r, err := s.Get(l.t.Context(), n, o)
	if err != nil {
		return nil, client.Info{}, err
	}
	defer r.Close()
	data, err := io.ReadAll(r)
	return data, r.Info, err
}

func (l *objectLoad) now() int64 { return int64(time.Since(l.began)) }

func (l *objectLoad) record(op check.Op, err error) {
	op.Return = l.now()
	switch {
	case err == nil:
	case foci.KindOf(err) == foci.PreconditionFailed:
		op.Refused = true
	case foci.KindOf(err) == foci.OutcomeUnknown:
		op.Outcome, op.TestNote = check.Unknown, err.Error()
	default:
		op.Outcome, op.TestNote = check.Failed, err.Error()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history = append(l.history, op)
}

// verify reads all objects through a new client. The load must have stopped.
func (l *objectLoad) verify(groups []foci.Group) {
	t, cl := l.t, l.dial()
	defer cl.Close()
	s, listed := cl.Session(client.SessionOptions{}), map[client.VersionID]bool{}
	for _, bucket := range versionedBuckets {
		for v, err := range s.ListVersions(t.Context(), bucket, client.ListVersionsOptions{}) {
			must(t, err)
			listed[v.ID] = true
		}
		if got := cl.Bucket(bucket).Groups; !slices.Equal(got, groups) {
			t.Fatalf("bucket %s has the groups %v, want %v", bucket, got, groups)
		}
	}
	var locked storedVersion
	for _, v := range l.versions {
		got, info, err := l.read(s, v.name, client.GetOptions{VersionID: v.id})
		if err != nil || !bytes.Equal(got, v.content) || !listed[v.id] || info.Encryption.IsZero() == (v.name.Bucket == "encrypted") {
			t.Fatalf("version %s of %v: listed %t, %+v, %v", v.id, v.name, listed[v.id], info, err)
		}
		if v.name.Bucket == "governed" {
			if lock, err := s.ObjectLock(t.Context(), v.name, v.id); err != nil || lock.Mode != client.Governance {
				t.Fatalf("version %s of %v has the lock %+v: %v", v.id, v.name, lock, err)
			}
			if locked.id == "" {
				locked = v
			}
		}
	}
	// A refusal is slow while a group is down, so only the oldest version is tried.
	if _, err := s.DeleteVersion(t.Context(), locked.name, locked.id); !errors.Is(err, foci.ErrLocked) {
		t.Fatalf("deleting the locked version %s of %v: %v", locked.id, locked.name, err)
	}
	for _, n := range registers {
		_, _, err := l.readRegister(s, n)
		must(t, err)
	}
	if got, _, err := l.read(s, sharedCopy, client.GetOptions{}); err != nil || !bytes.Equal(got, content(0, sharedSize)) {
		t.Fatalf("the shared copy differs from its source: %d bytes, %v", len(got), err)
	}
}

// checkHistory fails the test unless the registers are linearizable. The load must have stopped.
func (l *objectLoad) checkHistory() {
	must(l.t, check.Register(l.history, patience))
	swaps := 0
	for _, op := range l.history {
		if op.Outcome != check.Acknowledged {
			l.t.Log(&op)
		} else if op.Action == check.Swap && !op.Refused {
			swaps++
		}
	}
	if swaps == 0 {
		l.t.Error("no swap succeeded")
	}
	l.t.Logf("%d calls with %d swaps are linearizable, and %d versions were compared", len(l.history), swaps, len(l.versions))
}
