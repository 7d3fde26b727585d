package settings

import (
	"io"
	"log/slog"
	"math"
	"reflect"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client/otlp"
	"github.com/foci-store/foci/internal/base/event"
)

// Logger returns the node's logger, the ring of recent events that it feeds, and its level
// filter.
func (c *Node) Logger(w io.Writer) (*slog.Logger, *event.Ring, *event.Filter) {
	ring, filter, opts := new(event.Ring), new(event.Filter), &slog.HandlerOptions{Level: slog.Level(math.MinInt), ReplaceAttr: formatAttr}
	filter.Set(c.Log)
	if c.LogFormat == "json" {
		return slog.New(ring.Keep(slog.NewJSONHandler(w, opts), filter)), ring, filter
	}
	return slog.New(ring.Keep(slog.NewTextHandler(w, opts), filter)), ring, filter
}

// formatAttr formats durations and errors in a log attribute as readable text.
func formatAttr(_ []string, a slog.Attr) slog.Attr {
	if d, ok := a.Value.Any().(time.Duration); ok { // the JSON handler would print nanoseconds without a unit
		a.Value = slog.StringValue(d.String())
	}
	if err, ok := a.Value.Any().(error); ok { // the text handler would print the stack traces that some libraries attach
		a.Value = slog.StringValue(err.Error())
	}
	return a
}

// ApplyReloadable copies the reloadable settings from next into c. It returns the changed keys in two lists: the keys
// that were applied, and the keys that need a restart.
func (c *Node) ApplyReloadable(next *Node) (applied, restart []string) {
	if !reflect.DeepEqual(c.Log, next.Log) {
		c.Log, applied = next.Log, append(applied, "log")
	}
	if c.Encryption != next.Encryption {
		c.Encryption, applied = next.Encryption, append(applied, "encryption.master_key_file")
	}
	for _, r := range []struct {
		key string
		now *Size
		to  Size
	}{
		{"scrub.rate", &c.Scrub.Rate, next.Scrub.Rate},
		{"repair.rate", &c.Repair.Rate, next.Repair.Rate},
		{"compaction.rate", &c.Compaction.Rate, next.Compaction.Rate},
	} {
		if *r.now != r.to {
			*r.now, applied = r.to, append(applied, r.key)
		}
	}
	a, b := reflect.ValueOf(*c), reflect.ValueOf(*next)
	for i := range a.NumField() {
		if !reflect.DeepEqual(a.Field(i).Interface(), b.Field(i).Interface()) {
			key, _, _ := strings.Cut(a.Type().Field(i).Tag.Get("toml"), ",")
			restart = append(restart, key)
		}
	}
	return applied, restart
}

// checkObservability validates the settings for tracing, logging and profiling.
func (c *Node) checkObservability() error {
	if err := c.Audit.check(); err != nil {
		return err
	}
	if c.Traces != "" {
		if err := otlp.CheckEndpoint(c.Traces); err != nil {
			return err
		}
	}
	switch {
	case c.LogFormat != "" && c.LogFormat != "text" && c.LogFormat != "json":
		return foci.Errorf(foci.Invalid, "log_format %.80q: want text or json", c.LogFormat)
	case c.TrafficMetrics && c.Metrics == "":
		return foci.Errorf(foci.Invalid, "traffic_metrics needs metrics: set the address at which the counters are served")
	case c.Profiles && (c.Metrics == "" || c.MetricsToken == ""):
		return foci.Errorf(foci.Invalid, "pprof needs metrics and metrics_token: profiles are served at the metrics address and require the token")
	}
	return nil
}
