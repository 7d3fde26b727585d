package event

import (
	"bytes"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"
)

// TestLevelsOfParts: each part has its level, which may change while the log is written.
func TestLevelsOfParts(t *testing.T) {
	var l Levels
	if err := l.UnmarshalText([]byte("warn, peer=debug,disk=error,mesh=error")); err != nil {
		t.Fatal(err)
	}
	if text, err := l.MarshalText(); err != nil || string(text) != "warn,disk=error,mesh=error,peer=debug" {
		t.Errorf("written as %q, %v", text, err)
	}
	var r Ring
	var f Filter
	var out bytes.Buffer
	f.Set(l)
	log := slog.New(r.Keep(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.Level(math.MinInt)}), &f))
	say := func() string {
		out.Reset()
		log.Info("rest")
		Of(log, Peer).Debug("peer")
		Of(log, Disk).Warn("disk")
		Of(log, Role).Warn("role")
		Of(log, Mesh).Warn("mesh")
		Of(log, Mesh).Debug("mesh")
		var said []string
		for line := range strings.Lines(out.String()) {
			_, text, _ := strings.Cut(line, "msg=")
			said = append(said, strings.Fields(text)[0])
		}
		return strings.Join(said, " ")
	}
	if got := say(); got != "peer role" {
		t.Errorf("logged: %s", got)
	}
	for _, e := range r.Since(time.Time{}) {
		if e.Part == "mesh" {
			t.Errorf("%+v is no event", e)
		}
	}
	f.Set(Levels{})
	if got := say(); got != "rest disk role mesh" {
		t.Errorf("logged after the change: %s", got)
	}
}

func TestWrongLevels(t *testing.T) {
	for _, text := range []string{"", "loud", "info,warn", "info,mess=debug", "info,peer", "info,peer=", "info,"} {
		if err := new(Levels).UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
