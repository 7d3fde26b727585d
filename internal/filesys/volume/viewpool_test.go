package volume

import (
	"testing"
	"time"
)

func TestPoolClosesLargeAndIdleViews(t *testing.T) {
	var p viewPool
	defer p.close()
	p.mu.Lock()
	defer p.mu.Unlock()
	now, closed := time.Now(), ""
	for _, name := range []string{"a", "b", "c"} {
		p.open = append(p.open, &view{Volume: &Volume{stop: func(error) { closed += name }}, usedAt: now, bytes: maxViewBytes / 2})
	}
	p.open[0].users = 1
	if p.trim(now); closed != "b" {
		t.Errorf("the limit on memory closed %q, want the oldest unused view", closed)
	}
	if p.trim(now.Add(viewIdle)); closed != "bc" {
		t.Errorf("after the idle time, %q are closed, want all unused views", closed)
	}
}
