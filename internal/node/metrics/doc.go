// Package metrics serves a node's link, channel, transaction, backend and process metrics at
// /metrics in the Prometheus format. It also serves the /healthz and /readyz probes. [ServeMount]
// serves the metrics of foci mount in the same way.
//
// Each scrape reads snapshots from a [Source], so the package keeps no counters of its own and
// costs nothing when it is disabled. docs/reference/metrics.md lists every metric, and a test
// compares that page with this package.
//
// Goroutines: a [Server] has one that accepts connections, and net/http adds one per connection.
// bounded.mu guards the connection count and is never held with another lock.
package metrics
