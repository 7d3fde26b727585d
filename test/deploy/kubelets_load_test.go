package deploy

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
)

// requestLimit is the time after which a request counts as failed. It is well below the 30 s for which DNS caches an address.
const requestLimit = 10 * time.Second

// load keeps writing new objects through the S3 Service, and reading acknowledged objects. It never retries a request,
// and opens a new connection for each request. A missing or wrong object fails the test at once.
type load struct {
	t    *testing.T
	user s3User
	stop func()

	// running is held for reading during each request.
	running sync.RWMutex

	mu       sync.Mutex
	acked    []string
	requests int
	failures []error
	longest  time.Duration
	began    time.Time // began is the start of the present phase.
}

// userAt returns a client with the generated user's keys.
func (s *store) userAt(addr string) s3User {
	keys := s.keys()
	return newS3User(s.t, addr, keys["accessKey"], keys["secretKey"], &http.Transport{DisableKeepAlives: true, ResponseHeaderTimeout: requestLimit})
}

// startLoad stores some objects of 1 MiB in the bucket docs, and starts the load.
func (s *store) startLoad(large int) *load {
	l := &load{t: s.t, user: s.userAt(s.serviceAddr("foci-s3"))}
	until(s.t, "the Service accepts writes", func() error { return l.put("first") })
	for i := range large {
		check(s.t, l.put(fmt.Sprint("large/", i)))
	}
	l.began = time.Now()
	ctx, cancel := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	for worker := range 2 {
		workers.Go(func() { l.work(ctx, worker) })
	}
	l.stop = func() {
		cancel()
		workers.Wait()
	}
	s.t.Cleanup(l.stop)
	return l
}

func (l *load) work(ctx context.Context, worker int) {
	pace := time.NewTicker(400 * time.Millisecond)
	defer pace.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		_ = l.count(l.put, fmt.Sprint("small/", worker, "/", i)) // endPhase returns the errors.
		acked := l.acknowledged()
		_ = l.count(l.get, acked[rand.N(len(acked))])
		<-pace.C
	}
}

// count sends a request, and records its outcome.
func (l *load) count(request func(key string) error, key string) error {
	l.running.RLock()
	defer l.running.RUnlock()
	began := time.Now()
	err := request(key)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests++
	l.longest = max(l.longest, time.Since(began))
	if err != nil {
		l.failures = append(l.failures, fmt.Errorf("%s: %s: %w", began.Format(time.TimeOnly), key, err))
	}
	return err
}

// loadContent returns the content of an object, which depends only on its key.
func loadContent(key string) []byte {
	body := make([]byte, 1<<10)
	if strings.HasPrefix(key, "large/") {
		body = make([]byte, 1<<20)
	}
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(key))).Read(body) // Read never fails.
	return body
}

func (l *load) put(key string) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestLimit)
	defer cancel()
	body := loadContent(key)
	if _, err := l.user.PutObject(ctx, "docs", key, bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{}); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked = append(l.acked, key)
	return nil
}

func (l *load) get(key string) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestLimit)
	defer cancel()
	r, _, _, err := minio.Core{Client: l.user.Client}.GetObject(ctx, "docs", key, minio.GetObjectOptions{})
	if minio.ToErrorResponse(err).StatusCode == http.StatusNotFound {
		l.t.Errorf("the acknowledged object %s is missing: %v", key, err)
	}
	if err != nil {
		return err
	}
	defer r.Close()
	got, err := io.ReadAll(r)
	if err == nil && !bytes.Equal(got, loadContent(key)) {
		l.t.Errorf("the object %s has wrong content", key)
	}
	return err
}

func (l *load) acknowledged() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.acked)
}

// reroute sends further requests through another machine.
func (l *load) reroute(m *machine) {
	m.awaitRule(l.user.EndpointURL().Hostname()+" ", true)
	l.running.Lock()
	defer l.running.Unlock()
	m.routeServices()
}

// endPhase waits for the running requests, logs the figures since the last call, and returns the failed requests.
func (l *load) endPhase(name string) []error {
	l.t.Helper()
	l.running.Lock()
	defer l.running.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	failures := l.failures
	l.t.Logf("%s: %d of %d requests failed in %v, and the longest took %v",
		name, len(failures), l.requests, time.Since(l.began).Round(time.Second), l.longest.Round(time.Millisecond))
	l.requests, l.failures, l.longest, l.began = 0, nil, 0, time.Now()
	return failures
}

// wantNoFailure ends a phase in which every request must succeed.
func (l *load) wantNoFailure(name string) {
	l.t.Helper()
	if failures := l.endPhase(name); len(failures) > 0 {
		l.t.Fatalf("%s: requests have failed: %v", name, failures[:min(5, len(failures))])
	}
}

// verify waits until a write succeeds, and every acknowledged object has been read. It repeats a failed request, because
// the cluster may still be recovering. Such a failure counts for the present phase.
func (l *load) verify() {
	l.t.Helper()
	until(l.t, "a write succeeds", func() error { return l.count(l.put, fmt.Sprint("verify/", len(l.acknowledged()))) })
	left := l.acknowledged()
	l.t.Logf("reading %d acknowledged objects", len(left))
	until(l.t, "every acknowledged object is read", func() error {
		for ; len(left) > 0; left = left[1:] {
			if err := l.count(l.get, left[0]); err != nil {
				return fmt.Errorf("%s: %w", left[0], err)
			}
		}
		return nil
	})
}
