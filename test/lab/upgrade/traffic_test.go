package upgrade

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const (
	trafficFiles = "busy-files"           // trafficFiles is the name of the file system that the traffic writes to.
	trafficPause = 100 * time.Millisecond // trafficPause limits the rate of each writer, and so the size of the data.
	idlePause    = time.Second            // idlePause replaces trafficPause while the test waits for something other than the writers.
)

// trafficBuckets keep versions, so that every acknowledged write can be checked at the end.
var trafficBuckets = []string{"busy-versioned", "busy-locked", "busy-encrypted"}

// traffic writes and reads through commands, gateways and mounts. It never retries a request.
type traffic struct {
	c              *cluster
	old            release
	stop           func()
	add            func(name string, round roundFunc) // add starts another writer.
	oldGateway     string                             // oldGateway is the address of the old release's gateway.
	writers        []*writer
	smallOnly      atomic.Bool  // smallOnly keeps the writers from storing more large objects.
	running        sync.RWMutex // running is held for reading during each round of a writer.
	gatewayRestart window       // gatewayRestart is open while the first node, which serves S3, restarts.
	oldNodeStop    window       // oldNodeStop is open while a node of 0.4.0 stops.

	mu      sync.Mutex
	objects map[string]bool   // objects holds the name and digest of each acknowledged version.
	files   map[string]string // files holds the digest of each synced file by name.
}

// writer is one source of traffic.
type writer struct {
	name   string
	rounds atomic.Int64
	limit  atomic.Int64 // limit is the number of rounds after which the writer waits, or 0 for no limit.
}

func startTraffic(c *cluster, u user, r release, current string) *traffic {
	old := r.binary
	c.run(old, nil, "bucket", "create", "busy-versioned")
	c.run(old, nil, "bucket", "create", "busy-locked", "--object-lock", "--default-retention", "compliance:1d")
	c.run(old, nil, "bucket", "create", "busy-encrypted", "--encrypt")
	c.run(old, nil, "fs", "create", trafficFiles)
	for _, b := range trafficBuckets {
		c.run(old, nil, "bucket", "set", b, "--versioning", "enabled")
	}
	gateway := c.startGateway(old)
	testwait.Until(c.t, patience, "the gateway serves", func() error {
		_, err := c.succeed(gateway, u, "GET", "/busy-locked", nil)
		return err
	})
	w := &traffic{c: c, old: r, oldGateway: gateway, objects: map[string]bool{}, files: map[string]string{}}
	rounds := map[string]roundFunc{
		"old-command": w.byCommand(old), "new-command": w.byCommand(current),
		"old-gateway": w.byS3(gateway, u), "node-gateway": w.byS3(c.s3, u),
		"old-mount": w.byMount(c.mount(old, trafficFiles)), "new-mount": w.byMount(c.mount(current, trafficFiles)),
	}
	ctx, cancel := context.WithCancel(c.t.Context())
	var all sync.WaitGroup
	w.stop = func() { cancel(); all.Wait() }
	c.t.Cleanup(w.stop)
	w.add = func(name string, round roundFunc) {
		one := &writer{name: name}
		w.writers = append(w.writers, one)
		all.Go(func() { w.run(ctx, one, round) })
	}
	for name, round := range rounds {
		w.add(name, round)
	}
	w.progress()
	return w
}

// roundFunc writes content and reads it back.
type roundFunc func(n foci.Name, content []byte) error

func (w *traffic) run(ctx context.Context, one *writer, round roundFunc) {
	largeEvery := 25 // The period is no multiple of the number of buckets, so each bucket gets large objects.
	if exhaustive() {
		largeEvery = 8
	}
	for i := 0; ctx.Err() == nil; i++ {
		size := 100 + i
		if i%largeEvery == 1 && !w.smallOnly.Load() {
			size += large
		}
		w.running.RLock()
		err := round(foci.Name{Bucket: trafficBuckets[i%len(trafficBuckets)], Key: one.name}, append(random(size), one.name...))
		w.running.RUnlock()
		if err != nil && w.c.t.Context().Err() == nil {
			w.c.t.Errorf("%s, round %d: %v", one.name, i, err)
		}
		one.rounds.Add(1)
		one.pause(ctx)
	}
}

// pause waits between two rounds. The pause is longer unless [traffic.progress] is waiting for the writer.
func (w *writer) pause(ctx context.Context) {
	idleUntil := time.Now().Add(amount(idlePause, trafficPause))
	time.Sleep(trafficPause)
	for ctx.Err() == nil {
		limit := w.limit.Load()
		if limit > w.rounds.Load() || limit != w.rounds.Load() && time.Now().After(idleUntil) {
			return
		}
		time.Sleep(trafficPause / 4)
	}
}

// roundsPerStep returns the number of rounds that [traffic.progress] waits for. Most writers do one round for each bucket.
// A command is costly and keeps no state, so outside the exhaustive mode its writer does only the current round and one more.
func (w *writer) roundsPerStep() int {
	if strings.HasSuffix(w.name, "-command") {
		return amount(2, len(trafficBuckets))
	}
	return len(trafficBuckets)
}

// progress waits until each writer has done the rounds of one step. The fast writers then wait for the slow writers, so that
// a slow machine does not get more load and more data.
func (w *traffic) progress() {
	want := map[*writer]int64{}
	for _, one := range w.writers {
		want[one] = one.rounds.Load() + int64(one.roundsPerStep())
		one.limit.Store(want[one])
		defer one.limit.Store(0)
	}
	for one, rounds := range want {
		testwait.Until(w.c.t, patience, one.name+" makes progress", func() error {
			if missing := rounds - one.rounds.Load(); missing > 0 {
				return fmt.Errorf("%d rounds are missing", missing)
			}
			return nil
		})
	}
	if w.c.t.Failed() {
		w.c.t.FailNow()
	}
}

// window marks periods of time. Its value is odd during such a period.
type window struct{ atomic.Int64 }

// during runs a function. If open is true, the window is open while the function runs.
func (w *window) during(open bool, do func()) {
	if open {
		w.Add(1)
		defer w.Add(1)
	}
	do()
}

// watch returns a function that reports whether the window has been open since the call to watch.
func (w *window) watch() func() bool {
	before := w.Load()
	return func() bool { return before%2 == 1 || before != w.Load() }
}

// roll restarts each node with the given binary, and lets all writers work after each step. It calls before ahead of each restart.
func (w *traffic) roll(binary string, before func()) {
	for i, n := range w.c.Nodes {
		before()
		w.gatewayRestart.during(i == 0, func() {
			w.oldNodeStop.during(binary != w.old.binary && w.old.has == protection, func() { must(w.c.t, n.Stop(patience)) })
			w.progress()
			must(w.c.t, n.Start(binary, patience))
		})
		w.progress()
	}
}

// paused runs a function while no writer works.
func (w *traffic) paused(do func()) {
	w.running.Lock()
	defer w.running.Unlock()
	do()
}

func (w *traffic) acknowledged(n foci.Name, content []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.objects[n.String()+": "+digest(content)] = true
}

func same(got, want []byte) error {
	if !bytes.Equal(got, want) {
		return fmt.Errorf("read %s, want %s", digest(got), digest(want))
	}
	return nil
}

func (w *traffic) byCommand(binary string) roundFunc {
	return func(n foci.Name, content []byte) error {
		var stderr bytes.Buffer
		put, get := w.c.command(binary, "put", n.String()), w.c.command(binary, "get", n.String())
		put.Stdin, put.Stderr, get.Stderr = bytes.NewReader(content), &stderr, &stderr
		if err := put.Run(); err != nil {
			return fmt.Errorf("put: %w: %s", err, &stderr)
		}
		w.acknowledged(n, content)
		got, err := get.Output()
		if err != nil {
			return fmt.Errorf("get: %w: %s", err, &stderr)
		}
		return same(got, content)
	}
}

// succeed sends an S3 request and returns the response's body. Any status but 200 is an error.
func (c *cluster) succeed(addr string, u user, method, target string, body []byte, header ...string) ([]byte, error) {
	r, err := c.sendTo(addr, u, method, target, body, header...)
	if err == nil && r.status != http.StatusOK {
		err = fmt.Errorf("%s %s: %d %s", method, target, r.status, r.body)
	}
	return r.body, err
}

func (w *traffic) byS3(addr string, u user) roundFunc {
	return func(n foci.Name, content []byte) error {
		restarted, oldNodeStopped, sum := w.gatewayRestart.watch(), w.oldNodeStop.watch(), md5.Sum(content)
		got, err := w.c.succeed(addr, u, "PUT", "/"+n.String(), content, "Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
		if err == nil {
			w.acknowledged(n, content)
			got, err = w.c.succeed(addr, u, "GET", "/"+n.String(), nil)
			// A gateway of 0.4.0 gives up if the 0.4.0 node that reads the lock for it stops. No new code is involved.
			if addr != w.c.s3 && n.Bucket == "busy-locked" && oldNodeStopped() && err != nil && bytes.Contains(got, []byte("ServiceUnavailable")) {
				return nil
			}
		}
		switch {
		case err == nil:
			return same(got, content)
		case addr == w.c.s3 && restarted(): // The connection led to the restarting process.
			return nil
		}
		return err
	}
}

func (w *traffic) byMount(dir string) roundFunc {
	return func(n foci.Name, content []byte) error {
		name := fmt.Sprint(n.Key, "-", len(content))
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		_, err = f.Write(content)
		if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
		w.mu.Lock()
		w.files[name] = digest(content)
		w.mu.Unlock()
		got, err := os.ReadFile(f.Name())
		return cmp.Or(err, same(got, content))
	}
}

// compareObjects fails unless a cluster has every acknowledged version. The traffic must have stopped.
func (w *traffic) compareObjects(c *cluster) {
	s, done := c.session()
	defer done()
	missing := maps.Clone(w.objects)
	for _, b := range trafficBuckets {
		for v, err := range s.ListVersions(c.t.Context(), b, client.ListVersionsOptions{}) {
			must(c.t, err)
			n := foci.Name{Bucket: b, Key: v.Key}
			got, _, err := c.get(s, n, client.GetOptions{VersionID: v.ID})
			must(c.t, err)
			delete(missing, n.String()+": "+digest(got))
			if v.Encryption.IsZero() == (b == "busy-encrypted") {
				c.t.Errorf("version %s of %v has the encryption %v", v.ID, n, v.Encryption)
			}
			if b == "busy-locked" {
				if _, err := s.DeleteVersion(c.t.Context(), n, v.ID); !errors.Is(err, foci.ErrLocked) {
					c.t.Errorf("deleting the locked version %s of %v: %v", v.ID, n, err)
				}
			}
		}
	}
	if len(missing) > 0 {
		c.t.Errorf("these versions are missing: %q", slices.Sorted(maps.Keys(missing)))
	}
	c.t.Logf("compared %d versions", len(w.objects))
}

// compareFiles fails unless a mount has every synced file. The traffic must have stopped.
func (w *traffic) compareFiles(dir string) {
	for name, want := range w.files {
		if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || digest(got) != want {
			w.c.t.Errorf("the file %s has %s (%v), want %s", name, digest(got), err, want)
		}
	}
	w.c.t.Logf("compared %d files", len(w.files))
}
