package container

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// These constants are parts of a pod's metadata.
const (
	running     = `"creationTimestamp": "2030-01-01T00:00:00Z"`
	terminating = running + `, "deletionTimestamp": "2030-01-02T01:00:00Z", "deletionGracePeriodSeconds": 3600`
	replaced    = `"creationTimestamp": "2030-01-02T00:00:11Z"`
)

// release is the state that the Kubernetes API reports while the pod foci-0 terminates.
type release struct {
	status, replicas int
	pod1, pod2       string
}

func (c *release) serve(w http.ResponseWriter, r *http.Request) {
	switch {
	case c == nil:
		unavailable(w, r)
	case c.status != http.StatusOK:
		w.WriteHeader(c.status)
	case strings.HasSuffix(r.URL.Path, "/pods"):
		const item = `{"metadata": {"name": "foci-%d", %s}}`
		fmt.Fprintf(w, `{"items": [`+item+","+item+","+item+"]}", 0, terminating, 1, c.pod1, 2, c.pod2)
	default:
		fmt.Fprintf(w, `{"spec": {"replicas": %d}}`, c.replicas)
	}
}

// TestHold stops the pod foci-0.
func TestHold(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const limit, refill = outageWait + 10*time.Second, 3 * time.Second
		var current atomic.Pointer[release]
		p := restartPod(t, "", func(w http.ResponseWriter, r *http.Request) { current.Load().serve(w, r) })
		spared, needed, useless := &topology.StopVerdict{CanStop: true}, &topology.StopVerdict{Needed: true, Reasons: []string{"no quorum"}}, &topology.StopVerdict{}
		outage := &topology.StopVerdict{NeededLater: true, Reasons: []string{"no quorum"}}
		rollout := release{http.StatusOK, 3, running, running}
		for name, c := range map[string]struct {
			release
			during, after *topology.StopVerdict // These are the verdicts during and after a refill.
			want          time.Duration
		}{
			"healthy cluster":       {rollout, spared, spared, 0},
			"refill":                {rollout, needed, spared, refill},
			"stuck refill":          {rollout, needed, needed, limit},
			"missed request":        {rollout, outage, needed, limit},
			"lost quorum":           {rollout, outage, outage, outageWait},
			"outage during refill":  {rollout, needed, outage, refill + outageWait},
			"waiting cannot help":   {rollout, useless, useless, 0},
			"no replicas":           {release{http.StatusOK, 0, running, running}, needed, needed, 0},
			"deleted StatefulSet":   {release{status: http.StatusNotFound}, needed, needed, 0},
			"uninstall":             {release{status: http.StatusForbidden}, needed, needed, apiWait},
			"API outage":            {release{status: http.StatusServiceUnavailable}, needed, spared, refill},
			"all pods deleted":      {release{http.StatusOK, 3, replaced, terminating}, needed, needed, 0},
			"higher pod goes first": {release{http.StatusOK, 3, running, terminating}, needed, spared, limit},
			"surplus pod drains":    {release{http.StatusOK, 2, running, terminating}, spared, spared, 0},
		} {
			current.Store(&c.release)
			var log bytes.Buffer
			began := time.Now()
			p.log = slog.New(slog.NewTextHandler(&log, nil))
			h := &hold{Pod: p, deniedUntil: began.Add(apiWait)}
			h.verdicts = func(_ context.Context, others []string) (alone, together *topology.StopVerdict, _ error) {
				alone = c.after
				if time.Since(began) < refill {
					alone = c.during
				}
				if len(others) > 0 {
					return alone, useless, nil
				}
				return alone, alone, nil
			}
			h.await(t.Context(), began.Add(limit))
			if took := time.Since(began); took < c.want || took > c.want+2*retryBackoff.Max {
				t.Errorf("%s: the pod stops after %v, want %v", name, took, c.want)
			}
			if logged := strings.Contains(log.String(), "the pod keeps running, because the cluster cannot spare it"); logged != (c.want > 0) {
				t.Errorf("%s: the log is %q", name, &log)
			}
		}
	})
}

// logLines sends each line of a log to a channel, unless the channel is full.
type logLines chan string

func (c logLines) Write(line []byte) (int, error) {
	select {
	case c <- string(line):
	default:
	}
	return len(line), nil
}

func TestDrainWaitsForAMissingNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := restartPod(t, "", unavailable)
		c := testcluster.Start(t, testcluster.Config{})
		for _, n := range c.Nodes {
			testwait.True(t, 2*time.Minute, "the node is ready", func() bool { return n.Unready() == "" })
		}
		must(t, c.Stop(2))
		lines, drained := make(logLines, 1), make(chan struct{})
		p.served, p.spec.HoldSeconds, p.log = c.Nodes[0], 3600, slog.New(slog.NewTextHandler(lines, nil))
		go func() {
			defer close(drained)
			p.Drain(t.Context())
		}()
		if line := testwait.Receive(t, 2*time.Minute, "the pod logs its reason", lines); !strings.Contains(line, "cannot spare it") || !strings.Contains(line, "node n3 is down") {
			t.Errorf("the pod logs %s", line)
		}
		must(t, c.Start(2))
		testwait.Receive(t, 2*time.Minute, "the pod stops", drained)
	})
}
