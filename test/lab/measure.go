package lab

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Metrics are values by name and labels, as in
// `foci_mesh_link_up{peer="b"}`.
type Metrics map[string]float64

// sum adds up the values of a metric for all labels.
func (m Metrics) sum(name string) (total int64) {
	for series, value := range m {
		if series == name || strings.HasPrefix(series, name+"{") {
			total += int64(value)
		}
	}
	return total
}

// scraper disables keep-alives, so that it never reuses a connection that a fault broke. The kernel accepts
// a connection even for a slow node, so only the dial has a short timeout.
var scraper = &http.Client{
	Timeout:   patient(2 * time.Second),
	Transport: &http.Transport{DisableKeepAlives: true, DialContext: (&net.Dialer{Timeout: 2 * time.Second}).DialContext},
}

// Metrics scrapes the current metrics of the host's node.
func (h *Host) Metrics() (Metrics, error) {
	q, err := http.NewRequest(http.MethodGet, fmt.Sprintf("http://%v:%d/metrics", h.Addr(), metricsPort), nil)
	if err != nil {
		return nil, err
	}
	q.Header.Set("Authorization", "Bearer "+metricsToken)
	r, err := scraper.Do(q)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	text, err := io.ReadAll(io.LimitReader(r.Body, 16<<20))
	if err != nil || r.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("metrics of %s: status %d, %w", h.name, r.StatusCode, err)
	}
	m := Metrics{}
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		at := strings.LastIndexByte(line, ' ')
		if at < 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if m[line[:at]], err = strconv.ParseFloat(line[at+1:], 64); err != nil {
			return nil, fmt.Errorf("metrics of %s: %q: %w", h.name, line, err)
		}
	}
	return m, nil
}

// Linked reports whether the scraped node has a link to the named node.
func (m Metrics) Linked(name string) bool {
	return m[fmt.Sprintf("foci_mesh_link_up{peer=%q}", name)] == 1
}

// Unlinked returns an error if any other node has a link to the named node, or cannot be
// scraped.
func (c *Cluster) Unlinked(name string) error {
	for _, h := range c.hosts {
		if h.name == name {
			continue
		}
		m, err := h.Metrics()
		if err != nil {
			return err
		}
		if m.Linked(name) {
			return fmt.Errorf("%s still has a link to %s", h.name, name)
		}
	}
	return nil
}

// Alone returns an error if the named node has a link to any node.
func (c *Cluster) Alone(name string) error {
	m, err := c.Host(name).Metrics()
	if err != nil {
		return err
	}
	for _, h := range c.hosts {
		if m.Linked(h.name) {
			return fmt.Errorf("%s still has a link to %s", name, h.name)
		}
	}
	return nil
}

// FullyConnected returns an error unless every node has a link to every other node.
func (c *Cluster) FullyConnected() error {
	for _, from := range c.hosts {
		m, err := from.Metrics()
		if err != nil {
			return err
		}
		for _, to := range c.hosts {
			if from != to && !m.Linked(to.name) {
				return fmt.Errorf("%s has no link to %s", from.name, to.name)
			}
		}
	}
	return nil
}

// AwaitFullyConnected waits until the mesh is fully connected and returns how long that took.
func (c *Cluster) AwaitFullyConnected(within time.Duration) time.Duration {
	c.lab.t.Helper()
	return c.lab.Eventually(within, "a fully connected mesh", c.FullyConnected)
}

// Size is the resource usage of a process.
type Size struct {
	Memory     int64 // resident, bytes
	Live       int64 // live heap at the last garbage collection, in bytes
	Goroutines int
	Channels   int // Channels counts the open channels in both directions.
}

// String formats the resource usage as readable text.
func (s Size) String() string {
	return fmt.Sprintf("%d MiB, %d goroutines, %d channels", s.Memory>>20, s.Goroutines, s.Channels)
}

// Sizes returns the resource usage of each running node, by name.
func (c *Cluster) Sizes() map[string]Size {
	c.lab.t.Helper()
	sizes := map[string]Size{}
	for _, h := range c.hosts {
		m, err := h.Metrics()
		if err != nil {
			c.lab.t.Fatal(err)
		}
		sizes[h.name] = Size{
			Memory: c.nodes[h].Memory(), Live: int64(m["go_memstats_next_gc_bytes"]) / 2, Goroutines: int(m["go_goroutines"]),
			Channels: int(m.sum("foci_mesh_link_channels") + m.sum("foci_mesh_incoming_channels")),
		}
	}
	return sizes
}

// NotGrown fails the test if a node's resident memory or goroutine count has grown
// substantially.
func (c *Cluster) NotGrown(before map[string]Size) {
	c.lab.t.Helper()
	const memory = 32 << 20
	for name, now := range c.Sizes() {
		c.lab.t.Logf("%s: %v, then %v", name, before[name], now)
		if now.Memory-before[name].Memory > memory {
			c.lab.t.Errorf("%s has grown from %v to %v", name, before[name], now)
		}
	}
	c.noGoroutinesLeaked(before)
}

// NothingKept fails the test if a node's live heap or goroutine count has grown substantially.
// Unlike NotGrown, it ignores memory that a node used temporarily to catch up.
func (c *Cluster) NothingKept(before map[string]Size) {
	c.lab.t.Helper()
	const live = 64 << 20 // a node that is catching up buffers up to 60 MiB of missing data
	for name, now := range c.Sizes() {
		c.lab.t.Logf("%s: %v, then %v; in use %d MiB, then %d MiB", name, before[name], now, before[name].Live>>20, now.Live>>20)
		if now.Live-before[name].Live > live {
			c.lab.t.Errorf("the live heap of %s has grown: %d MiB, then %d MiB; %v, then %v", name, before[name].Live>>20, now.Live>>20, before[name], now)
		}
	}
	c.noGoroutinesLeaked(before)
}

// noGoroutinesLeaked waits until no node has substantially more goroutines than before. The goroutines of a repair end
// with that repair. A channel opens on first use and stays open, so a new channel's reader and writer goroutines do not
// count as a leak, unless there are more channels than the links allow.
func (c *Cluster) noGoroutinesLeaked(before map[string]Size) {
	c.lab.t.Helper()
	const tolerance, perChannel, channelsPerLink = 20, 2, 13
	links := 2*(len(c.hosts)-1) + 1 // to and from each other node, and from one client
	c.lab.Eventually(waitTimeout, "the goroutines have ended", func() error {
		for name, now := range c.Sizes() {
			opened := max(min(now.Channels, links*channelsPerLink)-before[name].Channels, 0)
			if now.Goroutines-before[name].Goroutines > tolerance+perChannel*opened {
				return fmt.Errorf("%s has grown from %v to %v", name, before[name], now)
			}
		}
		return nil
	})
}
