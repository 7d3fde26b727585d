package diskhealth

import (
	"testing"
	"time"
)

func TestReadsReplaceProbesOnADiskThatMaySleep(t *testing.T) {
	for tick, wantsProbe := range map[time.Duration]bool{0: true, time.Second / 2: false} {
		var m Machine
		m.AllowSleep(tick)
		read := m.Begin(Call{Op: Read})
		for range probeAfter {
			m.Tick()
		}
		if v := m.Tick(); v.Probe != wantsProbe {
			t.Errorf("with AllowSleep(%v), the verdict during a read is %+v", tick, v)
		}
		m.End(read)
		m.Tick()
		if !m.Tick().Probe {
			t.Errorf("with AllowSleep(%v), no probe follows the read", tick)
		}
	}
}
