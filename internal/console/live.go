package console

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"
)

const (
	liveInterval = time.Second // liveInterval is the longest time between two renderings of a fragment.
	liveGap      = 200 * time.Millisecond
	maxFragments = 16 // maxFragments limits the fragments of one stream.

	// maxStreams limits the streams that stay open. A browser opens at most six connections to a host,
	// and pages and uploads need some of them. Any additional stream ends after its first event, and its tab
	// reconnects shortly afterwards.
	maxStreams = 3
)

// LivePath is the path of the stream of live updates.
const LivePath = "/live"

// EndLive responds to a request for live updates whose session has ended. The page then loads the login page.
func EndLive(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/event-stream")
	_, _ = io.WriteString(w, "event: ended\ndata: {}\n\n") // A write fails only if the browser has disconnected.
}

// fragmentFunc returns the data of a live fragment. It gets the query of the page that shows the
// fragment. It must read only the monitor's sources, because it runs every second for every tab.
type fragmentFunc func(ctx context.Context, query url.Values) (any, error)

// liveHandlers serves the streams of live updates.
type liveHandlers struct {
	viewer    *viewer
	templates *templateSet
	monitor   *monitor
	fragments map[string]fragmentFunc // fragments is the router's table.

	streams atomic.Int32 // streams counts the open streams.
}

func (h *liveHandlers) route(rt *router) {
	rt.stream("GET "+LivePath, h.serveLive)
	if h.viewer.restricted() {
		return
	}
	for _, name := range []string{"health-badge", "health-banner"} {
		rt.fragment(name, func(ctx context.Context, _ url.Values) (any, error) {
			return h.monitor.verdict(ctx), nil
		})
	}
}

// serveLive sends server-sent events. Each event is a JSON object with the HTML of the fragments that
// have changed. An empty object tells the browser that the console is still running.
func (h *liveHandlers) serveLive(w http.ResponseWriter, r *http.Request) error {
	names := r.URL.Query()["fragment"]
	query, err := url.ParseQuery(r.URL.Query().Get("query"))
	if err != nil || len(names) > maxFragments {
		return invalidf("want a valid query and at most %d fragments", maxFragments)
	}
	for _, name := range names {
		if h.fragments[name] == nil && h.viewer.personal { // The person has lost the right to see the page.
			EndLive(w)
			return nil
		}
		if h.fragments[name] == nil {
			return invalidf("the console has no fragment named %.80q", name)
		}
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(h.monitor.ctx, cancel)()
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // Otherwise nginx would buffer the events.
	defer h.streams.Add(-1)
	crowded := h.streams.Add(1) > maxStreams
	sent := map[string]string{}
	for ctx.Err() == nil && r.Method == http.MethodGet {
		urgent := h.monitor.urgent.wait()
		changed := map[string]string{}
		for _, name := range names {
			html := h.renderFragment(ctx, name, query)
			if old, ok := sent[name]; !ok || html != old {
				sent[name], changed[name] = html, html
			}
		}
		if ctx.Err() != nil || sendEvent(w, changed) != nil || http.NewResponseController(w).Flush() != nil {
			break // The browser has disconnected, or the console is closing.
		}
		if crowded {
			_, _ = io.WriteString(w, "event: yield\ndata: {}\n\n") // If the write fails, the browser reconnects too.
			break
		}
		pause(ctx, liveGap, nil) // Many urgent changes in a row are sent together.
		pause(ctx, liveInterval-liveGap, urgent)
	}
	return nil
}

func sendEvent(w io.Writer, fragments map[string]string) error {
	text, err := json.Marshal(fragments)
	if err == nil {
		_, err = fmt.Fprintf(w, "data: %s\n\n", text)
	}
	return err
}

// renderFragment returns the HTML of a fragment, or the HTML of an error if the fragment cannot be rendered.
func (h *liveHandlers) renderFragment(ctx context.Context, name string, query url.Values) string {
	html := ""
	data, err := h.fragments[name](ctx, query)
	if err == nil {
		html, err = h.templates.execute(name, data)
	}
	if err != nil {
		html, _ = h.templates.execute("component-problem", h.viewer.describe(err)) // This template accepts every problem.
	}
	return html
}

// pause waits until d has passed, ctx ends, or wake is ready.
func pause(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	case <-wake:
	}
}
