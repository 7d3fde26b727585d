package powercut

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

const (
	// spinUp is how long the first request to a sleeping disk stalls.
	spinUp = 20 * time.Second
	// minSleep exceeds the intervals of the probes, and of the writes of a job on a cluster.
	minSleep = 20 * time.Second
	// firstCollection is the time from a server's start to its first garbage collection, which uses the disks.
	firstCollection = 10 * time.Minute
)

// spindles tracks the use of the data disks, and stalls those that have spun down. It sees reads and writes, but no flushes,
// because a sync by any process on the machine sends a flush to every mounted disk.
type spindles struct {
	mu       sync.Mutex
	lastUsed time.Time
	// readyAt is when each disk has spun up. It is nil until spinDown.
	readyAt map[string]time.Time
}

// use notes a request, and waits until the disk can serve it.
func (s *spindles) use(disk string) {
	if !strings.HasPrefix(disk, dataDisk) {
		return
	}
	s.mu.Lock()
	s.lastUsed = time.Now()
	if s.readyAt != nil && s.readyAt[disk].IsZero() {
		s.readyAt[disk] = s.lastUsed.Add(spinUp)
	}
	readyAt := s.readyAt[disk]
	s.mu.Unlock()
	<-time.After(time.Until(readyAt))
}

func (s *spindles) idleTime() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.lastUsed)
}

func (s *spindles) spinDown() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readyAt = map[string]time.Time{}
}

// webhook collects the bodies of its requests.
type webhook struct {
	mu   sync.Mutex
	text string
}

func (h *webhook) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // The test fails if it misses the text.
	h.mu.Lock()
	defer h.mu.Unlock()
	h.text += string(body)
}

func (h *webhook) received() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.text
}

// TestIdleDisksSleep runs a server with alerts, a backup schedule, a notification rule, the quota of a prefix and Prometheus.
func TestIdleDisksSleep(t *testing.T) {
	if skipReason != "" || os.Getenv("FOCI_SLEEP") == "" {
		t.Skip("this test needs root and takes minutes: set FOCI_SLEEP to the idle time, such as 15m. ", skipReason)
	}
	t.Parallel()
	idle, err := time.ParseDuration(os.Getenv("FOCI_SLEEP"))
	if err != nil || idle < minSleep {
		t.Fatalf("FOCI_SLEEP=%s: want a duration of at least %v", os.Getenv("FOCI_SLEEP"), minSleep)
	}
	requireDisks(t, "ext4")
	s, blank := newServerSite(t, "ext4")
	s.HasDefaults = true
	c := powerOn(t, s, blank)
	c.create()
	collection := time.Now().Add(firstCollection)
	c.createBuckets()
	c.run("quota set co --bytes 1TiB --buckets 10")
	alerts, events := c.addJobs()
	film := randomBytes(rand.New(rand.NewPCG(1, 1)), largeSize) // Large writes bypass the page cache.
	_, err = c.call(t.Context(), http.MethodPut, "coded/film", film)
	must(t, err)

	if idle > firstCollection/2 { // The first collection could otherwise interrupt the idle time.
		<-time.After(time.Until(collection) + minSleep)
	}
	c.awaitIdle(minSleep)
	// The kernel may delay writing the metadata that the last writes have changed, on some machines by ten minutes.
	for i := range serverDisks {
		must(t, execute("sync", "-f", c.path(diskName(dataDisk, i))))
	}
	c.awaitIdle(idle)
	c.requireRunningJobs()

	c.spindles.spinDown()
	began, before := time.Now(), alerts.received()
	r, err := c.callOnce(t.Context(), http.MethodGet, "coded/film", nil)
	if err != nil || !bytes.Equal(r.body, film) || time.Since(began) < spinUp {
		t.Fatalf("after %v, the get has the status %d and %d bytes, want the object after the spin-up: %v", time.Since(began), r.status, len(r.body), err)
	}
	t.Logf("the get took %v", time.Since(began))
	_, err = c.call(t.Context(), http.MethodPut, "coded/awake", nil)
	must(t, err)
	testwait.True(t, patience, "the notification rule reports the put", func() bool { return strings.Contains(events.received(), "awake") })
	c.requireRunningJobs()
	c.run("doctor")
	log, err := os.ReadFile(filepath.Join(c.logs, "n1"))
	if err != nil || bytes.Contains(log, []byte("the disk is hung")) || alerts.received() != before {
		t.Errorf("the spin-up has caused a finding; the alerts are %q: %v", alerts.received(), err)
	}
}

// awaitIdle scrapes the metrics until the data disks have had no request for the given time.
func (c *cluster) awaitIdle(idle time.Duration) {
	c.t.Helper()
	testwait.Until(c.t, 2*patience+idle, "the data disks are idle", func() error {
		c.scrape()
		if got := c.spindles.idleTime(); got < idle {
			return fmt.Errorf("the last request was %v ago", got)
		}
		return nil
	})
}

// addJobs returns when the first backup is complete.
func (c *cluster) addJobs() (alerts, events *webhook) {
	store := process.StartMinIO(c.t)
	direct, err := minio.New(store.Addr, &minio.Options{Creds: credentials.NewStaticV4(store.AccessKey, store.SecretKey, "")})
	must(c.t, err)
	must(c.t, direct.MakeBucket(c.t.Context(), "backups", minio.MakeBucketOptions{}))
	must(c.t, os.WriteFile(c.path("store.secret"), []byte(store.Secret()), 0o600))
	c.run("destination add offsite s3 " + store.URL + " --secret " + c.path("store.secret"))
	c.run("backups schedule add daily dest://offsite/backups/foci --plain")

	must(c.t, os.WriteFile(c.path("webhook.secret"), []byte("a signing key for the webhook"), 0o600))
	alerts, events = new(webhook), new(webhook)
	for name, h := range map[string]*webhook{"chat": alerts, "indexer": events} {
		server := httptest.NewServer(h)
		c.t.Cleanup(server.Close)
		c.run("destination add " + name + " webhook " + server.URL + " --secret " + c.path("webhook.secret"))
	}
	c.run("notify add coded indexer")
	c.await("the first backup is complete", func() error {
		status, err := c.jobs().Statuses(c.t.Context())
		if i := slices.IndexFunc(status, func(s job.Status) bool { return s.Kind == job.Backup }); err == nil && status[i].Delivered == 0 {
			err = fmt.Errorf("the job is %s", status[i].Health)
		}
		return err
	})
	c.run("alerts add chat --interval 1s")
	return alerts, events
}

func (c *cluster) jobs() job.Store {
	return job.Store{Session: c.client.Session(client.SessionOptions{})}
}

// requireRunningJobs fails the test unless a client sees that all three jobs are running.
func (c *cluster) requireRunningJobs() {
	c.t.Helper()
	c.await("all jobs are running", func() error {
		all, err := c.jobs().Statuses(c.t.Context())
		if err == nil && (len(all) != 3 || slices.ContainsFunc(all, func(s job.Status) bool { return s.Health != job.Running })) {
			err = fmt.Errorf("the jobs are %+v", all)
		}
		return err
	})
}

// scrape reads the server's metrics, as Prometheus does.
func (c *cluster) scrape() {
	r, err := (&http.Client{Transport: &c.http, Timeout: patience}).Get("http://" + c.metrics() + "/metrics")
	must(c.t, err)
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil || !bytes.Contains(text, []byte("foci_job_")) {
		c.t.Fatalf("the response %s has no metrics of jobs: %v", r.Status, err)
	}
}
