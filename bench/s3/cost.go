package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"
)

// result is the outcome of one load.
type result struct {
	calls int64         // calls is the number of successful operations.
	rate  float64       // rate is the number of operations per second.
	cpu   time.Duration // cpu is the CPU time of all the system's processes during the load.
}

// rows returns the load's rows for the table: the rate, and the servers' CPU time per operation.
func (r result) rows(op string, size int) []row {
	name, rateFormat, unit, unitName := fmt.Sprintf("%s %d KiB", op, size>>10), "%.0f", time.Microsecond, "µs"
	cpuFormat := "%.0f"
	if size >= 1<<20 {
		name, rateFormat, unit, unitName = fmt.Sprintf("%s %d MiB", op, size>>20), "%.1f", time.Millisecond, "ms"
		cpuFormat = "%.2f"
	}
	cpu := float64(r.cpu) / float64(unit) / float64(r.calls)
	return []row{
		{name: name + ", per s", format: rateFormat, values: []float64{r.rate}, better: higher},
		{name: name + ", CPU " + unitName, format: cpuFormat, values: []float64{cpu}, better: lower},
	}
}

// cpuTime returns the CPU time that all processes of the system have used since their start.
func (s *server) cpuTime() (sum time.Duration, _ error) {
	for _, pid := range slices.Concat(s.pids, s.supervisors) {
		used, err := processCPU(pid)
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// costOf runs a load, and adds the system's CPU time to its result.
func (s *server) costOf(load func() (calls int64, rate float64, err error)) (result, error) {
	before, err := s.cpuTime()
	if err != nil {
		return result{}, err
	}
	calls, rate, errLoad := load()
	after, err := s.cpuTime()
	return result{calls: calls, rate: rate, cpu: after - before}, errors.Join(errLoad, err)
}

// measurePuts puts objects of one size with random content.
func (s *server) measurePuts(ctx context.Context, size int, maxCalls int64, d time.Duration) (result, error) {
	content := make([]byte, size)
	_, _ = rand.Read(content)
	return s.costOf(func() (int64, float64, error) { return s.putLoad(ctx, content, maxCalls, d) })
}

// measureGets gets the objects that measurePuts has stored.
func (s *server) measureGets(ctx context.Context, size int, stored int64, d time.Duration) (result, error) {
	return s.costOf(func() (int64, float64, error) { return s.getLoad(ctx, size, stored, d) })
}
