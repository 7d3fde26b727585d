package speed

import (
	"testing"

	"github.com/foci-store/foci/internal/cli/bench"
)

// runs are runs with one row of puts, whose clients and nodes took that long.
func runs(nodes ...float64) (out []bench.AllReport) {
	for _, n := range nodes {
		out = append(out, bench.AllReport{Rows: []bench.WorkloadResult{{Op: "put", Size: 1024, Concurrency: 64, Client: 20, Nodes: n}}})
	}
	return out
}

func TestJudgement(t *testing.T) {
	for what, is := range map[string]struct {
		base, now []float64
		slower    bool
	}{
		"equal":                     {[]float64{80, 80, 80}, []float64{80, 80, 80}, false},
		"faster":                    {[]float64{80, 80, 80}, []float64{10, 10, 10}, false},
		"a quarter more":            {[]float64{80, 80, 80}, []float64{105, 105, 105}, false},
		"over a quarter more":       {[]float64{80, 80, 80}, []float64{106, 106, 106}, true},
		"one run disturbed":         {[]float64{80, 81, 79}, []float64{80, 900, 82}, false},
		"one run of the base, too":  {[]float64{80, 900, 79}, []float64{120, 130, 125}, true},
		"most runs disturbed":       {[]float64{80, 80, 81}, []float64{82, 130, 140}, false},
		"the client's part counts":  {[]float64{4, 4, 4}, []float64{9, 9, 9}, false},
		"unequal numbers of runs":   {[]float64{80}, []float64{120, 120}, true},
		"medians of an even number": {[]float64{60, 100}, []float64{70, 130}, false},
	} {
		got, err := Compare(runs(is.base...), runs(is.now...))
		if err != nil || len(got) != 1 || got[0].Slower() != is.slower {
			t.Errorf("%s: %v, %v", what, got, err)
		}
	}
}

func TestRowsOfOneBuildAreLeftOut(t *testing.T) {
	base, now := runs(80), runs(80)
	now[0].Rows = append(now[0].Rows, bench.WorkloadResult{Op: "append", Client: 1, Nodes: 1})
	if got, err := Compare(base, now); err != nil || len(got) != 1 || got[0].Row != "put 1 KiB × 64" {
		t.Errorf("%v, %v", got, err)
	}
	if got, err := Compare(base, []bench.AllReport{{Rows: now[0].Rows[1:]}}); err == nil {
		t.Errorf("nothing in common: %v", got)
	}
}

func TestUnknownTimesAreLeftOut(t *testing.T) {
	if got, err := Compare(runs(80, 0), runs(0, 80)); err != nil || got[0].Base.Min != 100 || got[0].Now.Median != 100 {
		t.Errorf("%v, %v", got, err)
	}
	if got, err := Compare(runs(0, 0), runs(80, 80)); err == nil {
		t.Errorf("base: %v", got)
	}
	if got, err := Compare(runs(80, 80), runs(0, 0)); err == nil {
		t.Errorf("now: %v", got)
	}
}
