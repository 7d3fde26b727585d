package nowait

import (
	"testing"
	"time"
)

func TestSomeCallsWakeTheMonitor(t *testing.T) {
	bypass()
	time.Sleep(ordinaryEvery)
	if bypass() {
		t.Errorf("no call was an ordinary one for %v", ordinaryEvery)
	}
}
