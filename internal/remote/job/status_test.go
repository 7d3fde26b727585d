package job

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"testing/quick"
	"time"

	"github.com/foci-store/foci/client"
)

func TestStatusOf(t *testing.T) {
	now := time.Unix(1e9, 0)
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	for name, c := range map[string]struct {
		change func(*Job, *State)
		health Health
		lag    time.Duration
		reason string
	}{
		"healthy":         {func(*Job, *State) {}, Running, 2 * time.Second, ""},
		"never run":       {func(_ *Job, s *State) { *s = State{} }, Stuck, 24 * time.Hour, "no node"},
		"new":             {func(j *Job, s *State) { *s, j.Start.Time = State{}, ago(time.Second) }, Waiting, time.Second, "no node"},
		"started again":   {func(j *Job, _ *State) { j.Start = Start{Number: 2, Time: ago(9 * time.Second)} }, Waiting, 9 * time.Second, "no node"},
		"node is silent":  {func(_ *Job, s *State) { s.Saved, s.Through = ago(20*time.Second), ago(22*time.Second) }, Waiting, 22 * time.Second, "for 20s"},
		"node is gone":    {func(_ *Job, s *State) { s.Saved, s.Through = ago(time.Hour), ago(time.Hour) }, Stuck, time.Hour, "no node"},
		"paused":          {func(j *Job, s *State) { j.Paused, s.Through = true, ago(time.Hour) }, Paused, time.Hour, "paused"},
		"just resumed":    {func(j *Job, s *State) { j.Resumed, s.Saved, s.Through = now, ago(time.Hour), ago(time.Hour) }, Waiting, time.Hour, "no node"},
		"brief outage":    {func(_ *Job, s *State) { s.Problem, s.ProblemSince = "down", ago(time.Minute) }, Failing, 2 * time.Second, "down"},
		"long outage":     {func(_ *Job, s *State) { s.Problem, s.ProblemSince = "down", ago(time.Hour) }, Stuck, 2 * time.Second, "down"},
		"new failing key": {func(_ *Job, s *State) { s.Failing, s.FailingSince = 1, now }, Failing, 2 * time.Second, "1 key"},
		"old failing key and a brief outage": {func(_ *Job, s *State) {
			s.Failing, s.FailingSince, s.Problem, s.ProblemSince = 2, ago(time.Hour), "down", now
		}, Stuck, 2 * time.Second, "2 keys"},
		"long copy":   {func(_ *Job, s *State) { s.Through = ago(time.Hour) }, Running, time.Hour, ""},
		"no progress": {func(_ *Job, s *State) { s.Through, s.Progressed = ago(time.Hour), ago(time.Hour) }, Stuck, time.Hour, "no progress"},
		"between rounds": {func(j *Job, s *State) {
			j.Interval, s.Through, s.Progressed = time.Hour, ago(time.Hour), ago(time.Hour)
		}, Running, time.Hour, ""},
		"unseen request":        {func(j *Job, _ *State) { j.CompareAsked = ago(time.Minute) }, Running, time.Minute, ""},
		"node's clock is ahead": {func(_ *Job, s *State) { s.Through = ago(-time.Minute) }, Running, 0, ""},
	} {
		j := Job{Start: Start{Number: 1, Time: ago(24 * time.Hour)}}
		state := State{Start: 1, Node: "n1", Saved: ago(time.Second), Through: ago(2 * time.Second), Progressed: ago(time.Second)}
		c.change(&j, &state)
		if s := StatusOf(j, state, now); s.Health != c.health || s.Lag != c.lag || !strings.Contains(s.Reason, c.reason) {
			t.Errorf("%s: got %s with a lag of %v (%s), want %s with %v (%s)", name, s.Health, s.Lag, s.Reason, c.health, c.lag, c.reason)
		}
	}
}

// A retry record keeps every field of a change, including fields that are added to the feed later.
func TestChangeSurvivesItsRecord(t *testing.T) {
	survives := func(c client.Change) bool {
		text, _ := json.Marshal(ChangeOf(c))
		stored, err := parse[Change](Definitions, text)
		return err == nil && reflect.DeepEqual(stored.Of(c.Key), c)
	}
	if err := quick.Check(survives, nil); err != nil {
		t.Error(err)
	}
}

// No stored record can crash a reader, and a restore pauses every job that it accepts.
func FuzzRecords(f *testing.F) {
	f.Add([]byte(`{"jobs":[{"name":"b/r","kind":"notification","bucket":"b","destination":"d","spec":{},"start":{"number":1,"cursor":"c"}}]}`))
	f.Add([]byte(`{"start":1,"node":"n1","comparison":{"reason":"r","next":{}},"failing":-1}`))
	f.Add([]byte(`[{"key":"k","changes":[{"k":1,"t":2}]}]`))
	f.Fuzz(func(t *testing.T, text []byte) {
		_, _ = parse[[]Failure](Definitions, text)
		state, _ := parse[State](Definitions, text)
		status := StatusOf(Job{Start: Start{Number: 1}}, state, time.Unix(1e9, 0))
		if _ = status.Work(); status.Lag < 0 {
			t.Errorf("the lag is %v", status.Lag)
		}
		restored, err := Restored(text)
		if err != nil {
			return
		}
		jobs, err := parseDefinitions(restored)
		for _, j := range jobs {
			if _ = j.Validate(); !j.Paused || !j.Restored {
				t.Errorf("%+v is not paused", j)
			}
		}
		if err != nil {
			t.Error(err)
		}
	})
}
