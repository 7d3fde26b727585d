package console

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// liveStream is the stream of live updates of one tab.
type liveStream struct{ *bufio.Reader }

func (f *fixture) subscribe(t *testing.T, fragment string) liveStream {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, "GET", f.url(link("/live", "fragment", fragment)), nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := f.http.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return liveStream{bufio.NewReader(resp.Body)}
}

// until reads events until a fragment contains all texts.
func (s liveStream) until(t *testing.T, texts ...string) {
	t.Helper()
	var last error
	for {
		line, err := s.ReadString('\n')
		if err != nil {
			t.Fatalf("waiting for %q: %v; %v", texts, err, last)
		}
		var fragments map[string]string
		if data, ok := strings.CutPrefix(line, "data: "); ok {
			if err := json.Unmarshal([]byte(data), &fragments); err != nil {
				t.Fatal(err)
			}
		}
		for _, html := range fragments {
			if last = (response{Body: html}).contains(texts); last == nil {
				return
			}
		}
	}
}

// statusRequests returns how many status requests the nodes have served.
func statusRequests(t *testing.T, c *client.Client) (n uint64) {
	t.Helper()
	all, err := peer.Mesh(t.Context(), c)
	if err != nil || all[1].Is == nil {
		t.Fatal(all, err)
	}
	for _, served := range all[1].Is.Served {
		if served.Method == "status" {
			for _, count := range served.Took.Buckets {
				n += count
			}
		}
	}
	return n
}

func TestTabsShareOnePoll(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newCluster(t, 1).console(t, "*=r")
		began, before := time.Now(), statusRequests(t, f.client)
		loads := testmain.Size(3, 10)
		var tabs []liveStream
		for range 10 {
			f.await(t, "/", "1 of 1")
			tabs = append(tabs, f.subscribe(t, "overview-live"))
			tabs[len(tabs)-1].until(t, "Overview")
			for range loads {
				f.get(t, "/").want(t, http.StatusOK)
			}
		}
		// One tab causes a poll of the node each second and of the layout every other second. The constant
		// covers the first polls and the network probe. The limit grows with the time, not with the tabs.
		served, limit := statusRequests(t, f.client)-before, 10+uint64(2*time.Since(began).Seconds())
		if served < 2 || served > limit {
			t.Errorf("10 tabs and %d page loads caused %d status requests, want 2 to %d", 10*loads, served, limit)
		}
		for i, tab := range tabs[maxStreams:] {
			if rest, err := io.ReadAll(tab); err != nil || !strings.Contains(string(rest), "event: yield") {
				t.Errorf("tab %d does not give its connection back: %q, %v", maxStreams+i, rest, err)
			}
		}
		f.get(t, "/live?fragment=unknown").want(t, http.StatusBadRequest, "no fragment named")

		if err := f.server.Close(); err != nil {
			t.Error(err)
		}
		if _, err := io.ReadAll(tabs[0]); err != nil {
			t.Errorf("Close broke a stream instead of ending it: %v", err)
		}
	})
}

func TestSourcePollsOnlyWhileItIsRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		m := &monitor{}
		m.ctx, m.cancel = context.WithCancel(t.Context())
		var unread, read atomic.Int64
		newSource(m, time.Second, func(context.Context) (int64, error) { return unread.Add(1), nil })
		s := newSource(m, time.Second, func(context.Context) (int64, error) {
			if n := read.Add(1); n <= 20 {
				return n, nil
			}
			return 0, io.EOF
		})
		testwait.True(t, patience, "a failed poll", func() bool { return s.get(t.Context()).Err != nil })
		m.close()
		if got := s.peek().Value; got != 20 || unread.Load() != 0 {
			t.Errorf("the last good value is %d, and the unread source was polled %d times", got, unread.Load())
		}
	})
}
