package scrub

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/testing/testcodec"
)

func FuzzState(f *testing.F) {
	m := New(Config{}, State{}, 5)
	f.Add(m.state.Append(nil))
	m.Begun(7, Place{3, 64}, 1000)
	m.Read(8, Place{2, 128}, Outcome{Bytes: 10, Records: 3, Bad: 1})
	f.Add(m.state.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) { testcodec.Stable(t, b, new(State), new(State)) })
}

// TestClockSetBack: a pass that began in the future does not go on for ever.
func TestClockSetBack(t *testing.T) {
	m := New(Config{}, State{Pass: 1, Phase: Idle, Began: 1 << 60}, 5)
	if s := m.Next(10); s.Do != Wait || s.Until != 10+DefaultEvery {
		t.Errorf("%+v", s)
	}
	var again State
	if b := m.state.Append(nil); codec.Unmarshal(b, &again) != nil || again != m.state {
		t.Errorf("%+v became %+v", m.state, again)
	}
}

func TestPassOnASleepingDiskTakesNoPauses(t *testing.T) {
	for maySleep, want := range map[bool]Do{false: Wait, true: ReadLog} {
		m := New(Config{}, State{}, 0)
		m.AllowSleep(maySleep)
		m.Begun(1, Place{3, 64}, 1<<40)
		m.Read(2, Place{2, 128}, Outcome{Bytes: 1 << 20})
		if s := m.Next(3); s.Do != want || s.Hurry {
			t.Errorf("with AllowSleep(%t), the next step is %+v, want %d at the lowest priority", maySleep, s, want)
		}
	}
}
