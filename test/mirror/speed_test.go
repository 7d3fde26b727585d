package mirror

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/s3fault"
	"github.com/foci-store/foci/test/process"
)

// TestSpeed prints measurements. It asserts no time, because the results depend on the machine.
func TestSpeed(t *testing.T) {
	if os.Getenv("FOCI_MIRROR_SPEED") == "" {
		t.Skip("the measurements take minutes: set FOCI_MIRROR_SPEED=1")
	}
	store := process.StartMinIO(t)
	proxy := s3fault.Start(t, store.URL)
	a, b := startSite(t, 3), startSite(t, 3)
	a.addCluster("site-b", b, "mirror")
	a.addStore("minio", proxy.URL, store)
	reader := minioClient(t, store)
	a.measureDelay("site-b", func(n foci.Name) error {
		_, err := b.session.Stat(t.Context(), n)
		return err
	})
	b.Kill()
	a.measureDelay("minio", func(n foci.Name) error {
		_, err := reader.StatObject(t.Context(), n.Bucket, n.Key, minio.StatObjectOptions{})
		return err
	})
	a.measureIdle(proxy)
	a.measureOutage(store)
}

var payload = bytes.Repeat([]byte("x"), 4<<10)

func (s *site) putPayload(n foci.Name) error {
	_, err := s.session.Put(s.t.Context(), n, bytes.NewReader(payload), int64(len(payload)), client.PutOptions{})
	return err
}

func (s *site) startMirror(name, to string) {
	s.foci("bucket create %s", name)
	s.foci("mirror add %s %s", name, to)
	s.foci("mirror wait %s", name)
}

// measureDelay puts 50 objects per second, and polls the destination for each of them.
func (s *site) measureDelay(to string, stat func(foci.Name) error) {
	name := "delay-" + to
	s.startMirror(name, to)
	delays := make([]time.Duration, 1000)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	var polls sync.WaitGroup
	for i := range delays {
		<-tick.C
		polls.Go(func() {
			n, began := foci.Name{Bucket: name, Key: fmt.Sprint(i)}, time.Now()
			if err := s.putPayload(n); err != nil {
				s.t.Error(err)
			}
			for time.Since(began) < patience && stat(n) != nil {
				time.Sleep(50 * time.Millisecond)
			}
			delays[i] = time.Since(began)
		})
	}
	polls.Wait()
	slices.Sort(delays)
	s.t.Logf("RESULT from a put until it is at %s: p50 %v, p99 %v, max %v", to, delays[len(delays)/2], delays[len(delays)*99/100], delays[len(delays)-1])
	s.foci("mirror rm %s", name)
}

// load puts new keys with 16 writers while more returns true, and returns the number of puts.
func (s *site) load(name string, more func(done int64) bool) int64 {
	var done atomic.Int64
	var writers sync.WaitGroup
	prefix := time.Now().UnixNano()
	for range 16 {
		writers.Go(func() {
			for more(done.Load()) {
				if err := s.putPayload(foci.Name{Bucket: name, Key: fmt.Sprint(prefix, "/", done.Add(1))}); err != nil {
					s.t.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
	return done.Load()
}

// served returns the number of requests that all nodes have served.
func (s *site) served(ctx context.Context) (n uint64) {
	nodes, err := peer.Nodes(ctx, s.conn)
	must(s.t, err)
	for _, node := range nodes {
		for _, class := range node.Node.Served {
			n += class.Done + class.Failed
		}
	}
	return n
}

func (s *site) measureIdle(proxy *s3fault.Proxy) {
	const name, window = "idle", 15 * time.Second
	measure := func(what string) {
		source, destination := s.served(s.t.Context()), proxy.Count()
		time.Sleep(window)
		s.t.Logf("RESULT idle, %s: %.1f requests/s in the source cluster, %d requests to the destination",
			what, float64(s.served(s.t.Context())-source)/window.Seconds(), proxy.Count()-destination)
	}
	measure("no mirror")
	s.startMirror(name, "minio")
	var objects int64
	for _, more := range []int64{100, 10_000} {
		began := time.Now()
		objects += s.load(name, func(done int64) bool { return done < more })
		s.foci("mirror wait %s", name)
		s.t.Logf("RESULT writing and mirroring %d objects took %v", more, time.Since(began))
		measure(fmt.Sprint(objects, " objects"))
	}
	s.foci("mirror rm %s", name)
}

// measureOutage alternates between a bucket without a mirror and a bucket whose mirror cannot connect.
func (s *site) measureOutage(store *process.MinIO) {
	const name, window = "outage", 4 * time.Second
	s.foci("bucket create plain")
	s.startMirror(name, "minio")
	store.Kill()
	rate := func(name string) float64 {
		began := time.Now()
		return float64(s.load(name, func(int64) bool { return time.Since(began) < window })) / time.Since(began).Seconds()
	}
	var ratios []float64
	for round := range 10 {
		var with, without float64
		for i := range 2 {
			if (round+i)%2 == 0 {
				s.foci("mirror pause %s", name)
				without = rate("plain")
				continue
			}
			s.foci("mirror resume %s", name)
			s.until(name, "a node runs the mirror", func(s *job.Status) bool { return s.Node != "" })
			with = rate(name)
		}
		s.t.Logf("%.0f puts/s with the mirror, %.0f without", with, without)
		ratios = append(ratios, with/without)
	}
	slices.Sort(ratios)
	s.t.Logf("RESULT put rate while the destination is down, against no mirror: median %.3f of %.2f", (ratios[4]+ratios[5])/2, ratios)
}
