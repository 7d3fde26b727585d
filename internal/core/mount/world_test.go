package mount

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// world runs mounts against an object store in memory, in which every request takes one step. Package fssim
// explores random schedules; the tests here each set up one situation.
type world struct {
	t       testing.TB
	super   fsformat.Superblock
	now     time.Duration
	objects map[string]stored
	clock   int64 // clock is the time of the newest version.
	hosts   []*host
	origin  Origin // origin belongs to the superblock.
}

type stored struct {
	data    []byte // data is nil for a removed object.
	version foci.Version
}

type host struct {
	*Machine
	w        *world
	paused   bool
	requests []timedRequest
	events   []Event
	// hold delays the requests for which it returns true, and refuse returns the status for a request to fail with.
	hold   func(Request) bool
	refuse func(Request) Status
}

type timedRequest struct {
	Request
	sent time.Duration
}

const step = 5 * time.Millisecond

var tinyGeometry = fsformat.Geometry{StripeSize: 16, InlineSize: 4, DirectStripes: 2, MapStripes: 4, PageInodes: 4, PageEntries: 4, MaxExtents: 3}

func newWorld(t testing.TB) *world {
	w := &world{t: t, objects: map[string]stored{}, super: fsformat.Superblock{TTL: time.Second, Grace: 5 * time.Second, Geometry: tinyGeometry}}
	for _, o := range Format(w.super, 0o755, 0, 0) {
		w.put(o.Key, o.Data)
	}
	return w
}

func (w *world) put(key string, data []byte) foci.Version {
	w.clock = max(w.clock+1, int64(w.now))
	w.objects[key] = stored{data, foci.Version{Time: w.clock}}
	return w.objects[key].version
}

func (w *world) keys(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.objects)), func(key string) bool {
		return !strings.HasPrefix(key, prefix) || w.objects[key].data == nil
	})
}

// mount returns a mount whose closes do not wait, so that a test can stop it with changes that are not committed.
func (w *world) mount() *host { return w.mountWith(Config{WriteBack: true}) }

func (w *world) mountWith(cfg Config) *host {
	cfg.Super, cfg.Nonce = w.super, uint64(len(w.hosts))
	h := &host{Machine: New(cfg), w: w}
	w.hosts = append(w.hosts, h)
	w.t.Cleanup(h.Stop)
	h.must((*Call).Ready)
	return h
}

// serve performs a request. It returns false if an Await is not over yet.
func (w *world) serve(r timedRequest) (Response, bool) {
	o := w.objects[r.Key]
	current := o.version
	if o.data == nil {
		current = foci.Version{}
	}
	switch {
	case r.Kind == Await:
		return Response{Version: o.version}, r.Version.Less(o.version) || w.now >= r.sent+r.Wait
	case r.Kind == List:
		keys := slices.DeleteFunc(w.keys(r.Key), func(key string) bool { return key <= r.After })
		listing := Response{Keys: keys[:min(len(keys), r.Limit)]}
		for _, key := range listing.Keys {
			listing.Versions = append(listing.Versions, w.objects[key].version)
		}
		return listing, true
	case (r.Kind == Get || r.Kind == Stat) && o.data == nil, r.Kind == GetLocal && r.Version != current:
		return Response{Status: NotFound}, true
	case r.Kind == Stat:
		return Response{Size: len(o.data)}, true
	case r.Kind == GetLocal:
		return Response{Data: o.data}, true
	case r.Kind == Get && r.Key == fsformat.SuperKey:
		return Response{Data: o.data, Version: o.version, Origin: w.origin}, true
	case r.Kind == Get:
		return Response{Data: o.data, Version: o.version, Unchanged: r.Version == o.version}, true
	case r.Version != current && (r.Kind == Swap || !r.Version.IsZero()):
		return Response{Status: Conflict}, true
	}
	return Response{Version: w.put(r.Key, r.Data)}, true
}

func (h *host) setTime() { h.SetTime(Time{Mono: h.w.now, Wall: int64(h.w.now)}) }

func (h *host) step() {
	h.requests = slices.DeleteFunc(h.requests, func(r timedRequest) bool {
		if h.hold != nil && h.hold(r.Request) {
			return false
		}
		if h.refuse != nil && h.refuse(r.Request) != OK {
			h.Deliver(r.ID, Response{Status: h.refuse(r.Request)})
			return true
		}
		response, done := h.w.serve(r)
		if done {
			h.Deliver(r.ID, response)
		}
		return done
	})
	h.setTime()
	out := h.Run()
	h.events = append(h.events, out.Events...)
	for _, r := range out.Requests {
		h.requests = append(h.requests, timedRequest{r, h.w.now})
	}
}

func (w *world) run(d time.Duration) {
	for end := w.now + d; w.now < end; {
		w.now += step
		for _, h := range w.hosts {
			if !h.paused {
				h.step()
			}
		}
	}
}

// try runs a call for at most the duration d.
func (h *host) try(d time.Duration, attempt func(*Call) error) error {
	h.setTime()
	c := h.Begin()
	defer c.End()
	for end := h.w.now + d; ; h.w.run(step) {
		if err := attempt(c); err != ErrWait || h.w.now >= end {
			return err
		}
	}
}

func (h *host) do(attempt func(*Call) error) error { return h.try(time.Minute, attempt) }

func (h *host) must(attempt func(*Call) error) {
	h.w.t.Helper()
	if err := h.do(attempt); err != nil {
		h.w.t.Fatal(err)
	}
}

// result runs a call that returns a value.
func result[T any](h *host, attempt func(*Call) (T, error)) (v T, err error) {
	err = h.do(func(c *Call) (err error) {
		v, err = attempt(c)
		return err
	})
	return v, err
}

func (h *host) mkdir(dir Ino, name string) Ino {
	h.w.t.Helper()
	a, err := result(h, func(c *Call) (Attr, error) { return c.Create(dir, name, NewNode{Mode: fsformat.ModeDir | 0o755}) })
	if err != nil {
		h.w.t.Fatal(err)
	}
	return a.Ino
}

// create makes a file in the root, and leaves it open.
func (h *host) create(name, content string) (f *Handle) {
	h.w.t.Helper()
	h.must(func(c *Call) (err error) {
		f, _, err = c.CreateFile(fsformat.Root, name, NewNode{Mode: fsformat.ModeRegular | 0o644})
		return err
	})
	h.must(writing(f, 0, content))
	return f
}

func writing(f *Handle, off int64, content string) func(*Call) error {
	return func(c *Call) error {
		_, err := c.Write(f, off, []byte(content))
		return err
	}
}

func syncing(f *Handle) func(*Call) error { return func(c *Call) error { return c.Sync(f) } }

func releasing(f *Handle) func(*Call) error { return func(c *Call) error { return c.Release(f) } }

func unlinking(name string) func(*Call) error {
	return func(c *Call) error { return c.Unlink(fsformat.Root, name) }
}

func (h *host) open(name string) (*Handle, error) {
	a, err := result(h, func(c *Call) (Attr, error) { return c.Lookup(fsformat.Root, name) })
	if err != nil {
		return nil, err
	}
	return result(h, func(c *Call) (*Handle, error) {
		f, _, err := c.Open(a.Ino, []Link{{fsformat.Root, name, a.Ino}})
		return f, err
	})
}

// read returns the first bytes of an open file.
func (h *host) read(f *Handle) (string, error) {
	buf := make([]byte, 1024)
	return result(h, func(c *Call) (string, error) {
		n, pieces, err := c.Read(f, 0, buf)
		for _, p := range pieces {
			block := h.w.objects[p.Block.Key()].data
			if len(block) < p.BlockOff+p.Len {
				return "", EIO
			}
			copy(buf[p.FileOff:], block[p.BlockOff:p.BlockOff+p.Len])
		}
		return string(buf[:n]), err
	})
}

// expect checks the content of a file in the root, or the error of reading it.
func (h *host) expect(name, want string, wantErr error) {
	h.w.t.Helper()
	got := ""
	f, err := h.open(name)
	if err == nil {
		got, err = h.read(f)
		h.must(releasing(f))
	}
	if got != want || err != wantErr {
		h.w.t.Fatalf("%s: got %q, %v; want %q, %v", name, got, err, want, wantErr)
	}
}

func check[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}
