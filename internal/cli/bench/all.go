package bench

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// workload is one object size and concurrency that [All] measures with puts and then gets. The operation counts are
// fixed. The first operations cost more than later ones, so a time limit would make the average cost depend on the
// speed of the machine.
type workload struct {
	size       int64
	callers    int
	puts, gets int64
}

var workloads = []workload{
	{1 << 10, 64, 20_000, 40_000},
	{64 << 10, 16, 4000, 8000},
	{4 << 20, 4, 320, 512},
	{4 << 20, 64, 256, 512},
}

// AllOptions configures [All].
type AllOptions struct {
	Runs      int           // number of times every workload runs; the report holds the medians
	Count     int64         // maximum operations per row; 0 uses the workload's own count
	Time      time.Duration // time limit per row, after which no operation starts
	LimitTime time.Duration // as in [Options]
	Dir       string        // as in [Options]
	Files     int           // as in [Options]
	Progress  func(string)  // called with the name of the next measurement; may be nil
}

// AllReport holds the results of [All].
type AllReport struct {
	Runs  int              `json:"runs"`
	Files int              `json:"files"` // files written concurrently to measure the disk limit
	Ack   string           `json:"ack"`
	Rows  []WorkloadResult `json:"rows"`
}

// WorkloadResult is one row of [All]. Each figure is the median of the runs.
type WorkloadResult struct {
	Op          string  `json:"op"`
	Size        int64   `json:"size"`
	Concurrency int     `json:"concurrency"`
	Count       float64 `json:"count"`
	Errors      int64   `json:"errors"` // total over all runs
	FirstErr    string  `json:"first_error,omitempty"`
	PerSecond   float64 `json:"ops_per_second"`
	Bytes       float64 `json:"bytes_per_second"`
	P50         float64 `json:"p50_us"`
	P99         float64 `json:"p99_us"`
	Spread      float64 `json:"p99_by_p50"`
	Client      float64 `json:"cpu_client_us"`       // as in [Cost]
	Nodes       float64 `json:"cpu_nodes_us"`        // as in [Cost]
	Resident    float64 `json:"node_resident_bytes"` // as in [Cost]
	LimitOf     string  `json:"limit_of"`            // limit that the row is compared with: disk, net or tcp; see Limits
	Limit       float64 `json:"limit_per_second"`    // 0: not measured
	Ratio       float64 `json:"ratio"`               // PerSecond divided by Limit
}

// figures returns pointers to the fields that are reported as medians.
func (w *WorkloadResult) figures() []*float64 {
	return []*float64{
		&w.Count, &w.PerSecond, &w.Bytes, &w.P50, &w.P99, &w.Spread,
		&w.Client, &w.Nodes, &w.Resident, &w.Limit, &w.Ratio,
	}
}

// All runs puts and gets of several sizes in turn, each like [Objects]. It removes its objects
// afterwards, unless ctx is canceled.
func All(ctx context.Context, s *client.Session, o *AllOptions) (*AllReport, error) {
	r := &AllReport{Runs: o.Runs, Files: o.Files}
	if r.Files == 0 {
		var err error
		if r.Files, err = LogsPerDisk(ctx, s.Client()); err != nil {
			return nil, err
		}
	}
	var runs [][]WorkloadResult
	for i := range o.Runs {
		var rows []WorkloadResult
		for _, w := range workloads {
			both, err := w.measure(ctx, s, o, Options{
				Size: w.size, Concurrency: w.callers, Dir: o.Dir, Files: r.Files, Time: o.Time, LimitTime: o.LimitTime,
			}, i)
			if err != nil {
				return nil, err
			}
			rows = append(rows, both...)
		}
		runs = append(runs, rows)
	}
	r.Rows = medians(runs)
	return r, nil
}

// measure puts new objects, reads them, and removes them.
func (w *workload) measure(ctx context.Context, s *client.Session, all *AllOptions, o Options, run int) ([]WorkloadResult, error) {
	t := newTarget(s, o.Size)
	var rows []WorkloadResult
	row := func(op string, count int64, do func(context.Context, int64) error) error {
		if all.Progress != nil {
			all.Progress(fmt.Sprintf("run %d of %d: %s, %d KiB objects, %d concurrent", run+1, all.Runs, op, o.Size>>10, o.Concurrency))
		}
		o.Mode, o.Count = op, count
		if all.Count > 0 {
			o.Count = min(count, all.Count)
		}
		r, err := t.measure(ctx, &o, []Op{{Name: op, Size: o.Size, Do: do}})
		if err == nil {
			rows = append(rows, resultRow(r))
		}
		return err
	}
	if err := row("put", w.puts, t.put); err != nil {
		return nil, err
	}
	stored := int64(rows[0].Count) + rows[0].Errors
	t.warm(ctx, stored, o.Concurrency)
	if err := row("get", w.gets, func(ctx context.Context, i int64) error { return t.get(ctx, i%stored) }); err != nil {
		return nil, err
	}
	return rows, t.remove(ctx, stored)
}

// remove deletes the target's objects numbered 0 to stored-1.
func (t *target) remove(ctx context.Context, stored int64) error {
	remove := func(ctx context.Context, i int64) error {
		_, err := t.s.Remove(ctx, t.name(i))
		return err
	}
	l := Load{Ops: []Op{{Do: remove}}, Count: stored, Concurrency: 64}
	if r := l.Run(ctx)[0]; r.Errors > 0 {
		return foci.Errorf(foci.Internal, "deleting the benchmark objects: %d of %d objects remain in %s/%s; first error: %s", r.Errors, stored, Bucket, t.prefix, r.FirstErr)
	}
	return nil
}

// resultRow converts a report with one kind of operation into a row. Puts are compared with the disk limit. Gets of up
// to 64 KiB are compared with the rate of an echo server, and larger gets with the rate of one-way TCP.
func resultRow(r *Report) WorkloadResult {
	res, of, limit := &r.Results[0], "disk", &r.Disk
	if r.Mode == "get" {
		of, limit = "net", &r.Net
		if r.Size > minOneWaySize {
			of, limit = "tcp", &r.TCP
		}
	}
	return WorkloadResult{
		Op: r.Mode, Size: r.Size, Concurrency: r.Concurrency, Count: float64(res.Count), Errors: res.Errors, FirstErr: res.FirstErr,
		PerSecond: res.PerSecond, Bytes: res.Bytes, P50: res.P50, P99: res.P99, Spread: res.P99 / max(res.P50, 1),
		Client: r.Client, Nodes: r.Nodes, Resident: float64(r.Resident),
		LimitOf: of, Limit: limit.PerSecond, Ratio: limit.ratio(res.PerSecond),
	}
}

// medianRows merges runs that have the same rows by taking the median of each figure.
func medianRows[T any](runs [][]T, figures func(*T) []*float64) []T {
	out := slices.Clone(runs[0])
	for row := range out {
		for i, f := range figures(&out[row]) {
			var all []float64
			for _, r := range runs {
				all = append(all, *figures(&r[row])[i])
			}
			*f = Median(all)
		}
	}
	return out
}

// medians merges runs like medianRows, and also sums their error counts.
func medians(runs [][]WorkloadResult) []WorkloadResult {
	out := medianRows(runs, (*WorkloadResult).figures)
	for row := range out {
		for _, r := range runs[1:] {
			out[row].Errors += r[row].Errors
			if out[row].FirstErr == "" {
				out[row].FirstErr = r[row].FirstErr
			}
		}
	}
	return out
}

// Median sorts its argument and returns the median.
func Median(values []float64) float64 {
	slices.Sort(values)
	n := len(values)
	return (values[(n-1)/2] + values[n/2]) / 2
}
