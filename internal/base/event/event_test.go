package event

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/report"
)

// TestRing: lines about a part are events, whatever the level of the log; others are not.
func TestRing(t *testing.T) {
	var r Ring
	var out bytes.Buffer
	log := slog.New(r.Keep(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelError}), new(Filter)))
	log.Error("no event")
	disk := Of(log.With("dir", "/disk1"), Disk)
	disk.Debug("too small")
	disk.Info("has space again", "free", 7)
	disk.Error("is full", "err", strings.Repeat("x", 2*maxText))
	all := r.Since(time.Time{})
	if len(all) != 2 || all[0].What != "has space again" || all[0].About["dir"] != "/disk1" || all[0].About["free"] != "7" ||
		all[1].Part != "disk" || all[1].Level != "ERROR" || len(all[1].About["err"]) > maxText+3 {
		t.Errorf("%+v", all)
	}
	if got := out.String(); strings.Count(got, "\n") != 2 || !strings.Contains(got, "part=disk") {
		t.Errorf("the log has %s", got)
	}
	if again := r.Since(all[0].At); len(again) != 1 || again[0].What != "is full" {
		t.Errorf("since the first: %+v", again)
	}
}

// TestRingIsBounded: the oldest events make room, and times stay different.
func TestRingIsBounded(t *testing.T) {
	var r Ring
	now := time.Now()
	for range maxEvents + 10 {
		r.add(report.Event{At: now})
	}
	all := r.Since(now)
	if len(all) != maxEvents || all[0].At.Sub(now) != 10 || cap(r.last) > 2*maxEvents {
		t.Errorf("%d events, the first %v after the oldest, room for %d", len(all), all[0].At.Sub(now), cap(r.last))
	}
}
