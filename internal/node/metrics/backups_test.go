package metrics

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/foci-store/foci/internal/remote/job"
)

// No node has run the schedule for two days, and its last backup was incomplete.
func TestBackupMetrics(t *testing.T) {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	now := began.Add(48 * time.Hour)
	j := job.Job{Name: "daily", Kind: job.Backup, Interval: 24 * time.Hour, Start: job.Start{Number: 1, Time: began}}
	state := job.State{Start: 1, Saved: began, Memo: []byte(`{"backup":"id","began":"2026-01-01T00:00:00Z","omitted":"home"}`)}
	out := make(chan prometheus.Metric, 20)
	emitBackups(out, []job.Status{{Kind: job.Mirror}, job.StatusOf(j, state, now)}, now)
	close(out)
	want := map[*prometheus.Desc]float64{backupAge.desc: 48 * 3600, backupLate.desc: 1, backupIncomplete.desc: 1, backupDamaged.desc: 0, backupFailing.desc: 1}
	if len(out) != len(want) {
		t.Errorf("got %d series, want %d", len(out), len(want))
	}
	for m := range out {
		var got dto.Metric
		if err := m.Write(&got); err != nil || got.GetGauge().GetValue() != want[m.Desc()] {
			t.Errorf("%v is %v, want %v: %v", m.Desc(), got.GetGauge().GetValue(), want[m.Desc()], err)
		}
	}
}
