package speed

import (
	"errors"
	"fmt"
	"slices"

	"github.com/foci-store/foci/internal/cli/bench"
)

// MaxRatio is the highest allowed ratio of an operation's CPU time to that of the base commit.
const MaxRatio = 1.25

// Verdict compares one row of foci bench all between two builds. Costs are the CPU time per
// operation of the client and nodes together, in microseconds.
type Verdict struct {
	Row       string
	Base, Now Cost
}

// Cost summarizes the CPU time of several runs.
type Cost struct{ Median, Min float64 }

func costOf(runs []float64) Cost { return Cost{bench.Median(runs), slices.Min(runs)} }

// Slower reports whether both the median and the minimum exceed the limit. The minimum is
// checked because background load can only make a run slower.
func (v *Verdict) Slower() bool {
	return v.Now.Median > MaxRatio*v.Base.Median && v.Now.Min > MaxRatio*v.Base.Min
}

// String formats the verdict as one line.
func (v *Verdict) String() string {
	return fmt.Sprintf("%-18s median %8.1f µs, base %8.1f µs: %.2f ×; least %8.1f µs, base %8.1f µs: %.2f ×", v.Row,
		v.Now.Median, v.Base.Median, v.Now.Median/v.Base.Median, v.Now.Min, v.Base.Min, v.Now.Min/v.Base.Min)
}

// Compare compares runs of two builds, row by row. Rows that only one build has are left
// out.
func Compare(base, now []bench.AllReport) ([]Verdict, error) {
	before, _ := costs(base)
	after, rows := costs(now)
	var out []Verdict
	for _, row := range rows {
		was, inBase := before[row]
		if !inBase {
			continue
		}
		if len(was) == 0 || len(after[row]) == 0 {
			return nil, fmt.Errorf("%s: one of the builds has no run that measured CPU time", row)
		}
		out = append(out, Verdict{Row: row, Base: costOf(was), Now: costOf(after[row])})
	}
	if len(out) == 0 {
		return nil, errors.New("the two builds have no row in common")
	}
	return out, nil
}

// costs returns the CPU times that the runs measured for each row, and the row names in order.
func costs(runs []bench.AllReport) (of map[string][]float64, rows []string) {
	of = map[string][]float64{}
	for _, r := range runs {
		for i := range r.Rows {
			w := &r.Rows[i]
			row := fmt.Sprintf("%s %d KiB × %d", w.Op, w.Size>>10, w.Concurrency)
			if _, known := of[row]; !known {
				of[row], rows = nil, append(rows, row)
			}
			if w.Client > 0 && w.Nodes > 0 {
				of[row] = append(of[row], w.Client+w.Nodes)
			}
		}
	}
	return of, rows
}
