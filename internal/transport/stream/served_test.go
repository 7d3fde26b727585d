package stream

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// TestServed: answers are counted by class, method and result, and after the first of each
// nothing is allocated for that.
func TestServed(t *testing.T) {
	for _, r := range wire.Methods() {
		if r.Method >= maxMethods {
			t.Errorf("method %v has number %d: raise maxMethods", r.Method, r.Method)
		}
	}
	s := new(Server)
	s.cfg = &Config{Served: new(Served)}
	query, unknown := &Incoming{ch: s, Class: foci.Reg, Method: wire.MethodQuery}, &Incoming{ch: s, Class: foci.Bulk, Method: 60_000}
	query.count(done)
	query.count(failedWith(foci.Busy))
	unknown.count(failedWith(foci.NumKinds + 1))
	if n := testing.AllocsPerRun(100, func() { query.count(done) }); n != 0 {
		t.Errorf("an answer allocates %v times to be counted", n)
	}
	got := map[string]uint64{}
	for _, one := range s.cfg.Served.Stats() {
		got[one.Class.String()+" "+one.Method+" "+one.Result] = one.Took.Total()
	}
	if len(got) != 3 || got["reg query done"] != 102 || got["reg query busy"] != 1 || got["bulk unknown internal"] != 1 {
		t.Errorf("%v", got)
	}
}

// BenchmarkServed is what each request costs more because it is counted.
func BenchmarkServed(b *testing.B) {
	s := new(Server)
	s.cfg = &Config{Served: new(Served)}
	in := &Incoming{ch: s, Class: foci.Reg, Method: wire.MethodQuery}
	for b.Loop() {
		in.began = latency.Now()
		in.count(done)
	}
}
