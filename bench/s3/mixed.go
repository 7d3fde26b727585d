package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
)

// mixedSizes are the object sizes of -mixed.
var mixedSizes = []int{256 * kib, 3 * mib, 10 * mib, 24 * mib}

// mixedObjects is how many objects exist when a mixed load begins.
const mixedObjects = 2 * callers

// compareMixed measures a mix of calls over HTTPS, once for each object size.
func compareMixed(ctx context.Context, out io.Writer, o options) error {
	var loads []string
	for _, size := range mixedSizes {
		loads = append(loads, loadName("mixed", size))
	}
	if err := errors.Join(o.validate(), o.rows.validate("-rows", loads)); err != nil {
		return err
	}
	o.https = true
	systems, runs, err := o.runOnStores(ctx, func(ctx context.Context, _ int, s *server) (rows []row, _ error) {
		c := newCallClient(s)
		for i, size := range mixedSizes {
			if !o.rows.includes(loads[i]) {
				continue
			}
			measured, err := (&mixedLoad{client: c, size: int64(size)}).measure(ctx, o.time)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", loads[i], err)
			}
			rows = append(rows, measured...)
		}
		return rows, nil
	})
	if err != nil {
		return err
	}
	return rowTable(out, systems, runs)
}

// mixedLoad is the mix of calls on objects of one size.
type mixedLoad struct {
	client *callClient
	size   int64

	mu        sync.Mutex
	idle      []string        // idle holds the keys that no call uses, so that a get never races with a delete. It is guarded by mu.
	latencies []time.Duration // guarded by mu
}

// measure returns the rows for the rate, the CPU time and the 99th percentile of the latency.
func (m *mixedLoad) measure(ctx context.Context, d time.Duration) ([]row, error) {
	if _, _, err := load(unlimited, mixedObjects, func(i int64) error { return m.put(ctx, i) }); err != nil {
		return nil, err
	}
	r, err := m.client.costOf(func() (int64, float64, error) {
		return load(d, math.MaxInt64, func(i int64) error {
			began := time.Now()
			err := m.call(ctx, i)
			m.mu.Lock()
			defer m.mu.Unlock()
			m.latencies = append(m.latencies, time.Since(began))
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(m.latencies)
	rows := r.rows("mixed", int(m.size))
	return append(rows, row{name: "  slowest 1%, s", format: "%.2f", values: []float64{m.latencies[len(m.latencies)*99/100].Seconds()}, better: lower}), nil
}

// call makes call number i. Each 20 consecutive calls are 9 gets, 6 heads, 3 puts and 2 deletes, so every system gets the same mix.
func (m *mixedLoad) call(ctx context.Context, i int64) (err error) {
	const kinds = "GHGPGHGDGHPGHGHGDPGH"
	kind := kinds[i%int64(len(kinds))]
	if kind == 'P' {
		return m.put(ctx, mixedObjects+i)
	}
	key, err := m.takeKey()
	switch {
	case err != nil:
		return err
	case kind == 'D':
		return m.client.RemoveObject(ctx, bucket, key, minio.RemoveObjectOptions{})
	case kind == 'G':
		err = m.client.read(ctx, bucket, key, m.size, minio.GetObjectOptions{})
	default:
		_, err = m.client.StatObject(ctx, bucket, key, minio.StatObjectOptions{})
	}
	m.addKey(key)
	return err
}

func (m *mixedLoad) put(ctx context.Context, i int64) error {
	key := fmt.Sprint("mixed-", m.size, "/", photo(i))
	err := m.client.put(ctx, bucket, key, m.size, plainPut)
	if err == nil {
		m.addKey(key)
	}
	return err
}

func (m *mixedLoad) addKey(key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.idle = append(m.idle, key)
}

// takeKey removes a random key from the idle keys.
func (m *mixedLoad) takeKey() (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.idle) == 0 {
		return "", errors.New("the deletes have removed all objects")
	}
	i := rand.N(len(m.idle))
	key := m.idle[i]
	m.idle = slices.Delete(m.idle, i, i+1)
	return key, nil
}
