package client_test

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/usage"
)

// callers run one operation after the other; foci bench has as many.
const callers = 64

// BenchmarkPut1K is three replicas whose nodes are another process: what the code costs
// on each side. foci bench measures a process for each node.
func BenchmarkPut1K(b *testing.B) {
	c := newApart(b)
	s := c.dial()
	content := random(1024, 1)
	run := func(i int64) error {
		_, err := s.Put(b.Context(), name(fmt.Sprintf("k%d", i)), bytes.NewReader(content), 1024, client.PutOptions{})
		return err
	}
	c.measure(b, run)
}

// BenchmarkGet1K is BenchmarkPut1K for gets.
func BenchmarkGet1K(b *testing.B) {
	c := newApart(b)
	s := c.dial()
	content := random(1024, 1)
	const objects = 1024
	c.each(objects, func(i int64) error {
		_, err := s.Put(b.Context(), name(fmt.Sprintf("k%d", i%objects)), bytes.NewReader(content), 1024, client.PutOptions{})
		return err
	})
	c.measure(b, func(i int64) error {
		r, err := s.Get(b.Context(), name(fmt.Sprintf("k%d", i%objects)), client.GetOptions{})
		if err != nil {
			return err
		}
		defer r.Close()
		_, err = io.Copy(io.Discard, r)
		return err
	})
}

// measure runs an operation by many callers.
func (a *apart) measure(b *testing.B, run func(i int64) error) {
	b.ReportAllocs()
	nodes, here := a.took(), usage.Processor()
	b.ResetTimer()
	a.each(b.N, run)
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "op/s")
	b.ReportMetric(float64((usage.Processor()-here).Microseconds())/float64(b.N), "client-µs/op")
	b.ReportMetric(float64((a.took()-nodes).Microseconds())/float64(b.N), "nodes-µs/op")
}

// each runs an operation n times, by many callers.
func (a *apart) each(n int, run func(i int64) error) {
	var at atomic.Int64
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			for i := at.Add(1); i <= int64(n); i = at.Add(1) {
				if err := run(i); err != nil {
					a.t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}
