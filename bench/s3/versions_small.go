package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"math"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	rounds        = 5 // number of turns that each side of a comparison gets
	keysPerFolder = 10
)

// small is the content of every small object.
var small = func() []byte {
	b := make([]byte, 1<<10)
	_, _ = rand.Read(b)
	return b
}()

func (s *server) putSmall(ctx context.Context, b, key string) error {
	_, err := s.PutObject(ctx, b, key, bytes.NewReader(small), int64(len(small)), minio.PutObjectOptions{DisableMultipart: true})
	return err
}

func (s *server) getSmall(ctx context.Context, b, key string) error {
	body, _, _, err := minio.Core{Client: s.Client}.GetObject(ctx, b, key, minio.GetObjectOptions{})
	if err != nil {
		return err
	}
	defer body.Close()
	got, err := io.ReadAll(body)
	if err == nil && !bytes.Equal(got, small) {
		err = fmt.Errorf("%s has the wrong content", key)
	}
	return err
}

// alternate measures side 0 and side 1 in each round, and swaps their order from round to round. It returns three
// medians: the ratio of side 0 to side 1, the value of side 0, and the value of side 1.
func alternate(measure func(side, round int) (float64, error)) (medians []float64, err error) {
	syscall.Sync() // flush the dirty pages of earlier loads so that they do not slow this load
	var results [][]float64
	for round := range rounds {
		var of [2]float64
		for _, side := range []int{round % 2, 1 - round%2} {
			if of[side], err = measure(side, round); err != nil {
				return nil, err
			}
		}
		results = append(results, []float64{of[0] / of[1], of[0], of[1]})
	}
	return []float64{median(results, 0), median(results, 1), median(results, 2)}, nil
}

const rateFormat = "%.2f (%.0f/s against %.0f/s)"

// smallObjects compares a versioned bucket with an unversioned bucket. The overwrites and gets of a
// round use the keys that the puts of the same round created.
func (s *server) smallObjects(ctx context.Context, versioned string, o options) (rows []row, _ error) {
	buckets := [2]string{versioned, bucket}
	var stored [2][rounds]int64
	for step, w := range []struct {
		name string
		do   func(ctx context.Context, b, key string) error
	}{{"put", s.putSmall}, {"overwrite", s.putSmall}, {"get", s.getSmall}} {
		values, err := alternate(func(side, round int) (float64, error) {
			n, rate, err := load(o.time/rounds, math.MaxInt64, func(i int64) error {
				if step > 0 {
					i %= max(1, stored[side][round])
				}
				return w.do(ctx, buckets[side], fmt.Sprintf("round%d/%d", round, i))
			})
			if step == 0 {
				stored[side][round] = n
			}
			return rate, err
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", w.name, err)
		}
		rows = append(rows, row{name: w.name + " 1 KiB, versioned / unversioned", target: ">= 0.8", format: rateFormat, values: values})
	}
	return rows, nil
}

// longHistory compares gets of a key that has many versions with gets of a key that has one. If the
// system cannot write all versions within o.fill, the gets use the versions that it has written.
func (s *server) longHistory(ctx context.Context, versioned string, o options) ([]row, error) {
	keys := [2]string{"many", "one"}
	older, fillRate, err := load(o.fill, o.older, func(int64) error { return s.putSmall(ctx, versioned, keys[0]) })
	if err != nil {
		return nil, fmt.Errorf("put version %d: %w", older+1, err)
	}
	for _, key := range keys {
		if err := s.putSmall(ctx, versioned, key); err != nil {
			return nil, fmt.Errorf("put the current version: %w", err)
		}
	}
	values, err := alternate(func(side, _ int) (float64, error) {
		_, rate, err := load(o.time/rounds, math.MaxInt64, func(int64) error { return s.getSmall(ctx, versioned, keys[side]) })
		return rate, err
	})
	if err != nil {
		return nil, fmt.Errorf("get: %w", err)
	}
	return []row{
		{name: "get with N older versions / with none", target: ">= 0.8", format: rateFormat, values: values},
		{name: "N", target: fmt.Sprint(o.older), format: "%.0f (written at %.0f/s)", values: []float64{float64(older), fillRate}},
	}, nil
}

// folderListing compares the times that ListObjectVersions and ListObjectsV2 take to list the same
// folders, one request at a time.
func (s *server) folderListing(ctx context.Context, versioned string, o options) ([]row, error) {
	_, _, err := load(math.MaxInt64, o.folders*keysPerFolder, func(i int64) error {
		return s.putSmall(ctx, versioned, fmt.Sprintf("d/%d/%d", i%o.folders, i/o.folders))
	})
	if err != nil {
		return nil, fmt.Errorf("put: %w", err)
	}
	values, err := alternate(func(side, _ int) (float64, error) {
		began, listings := time.Now(), 0.0
		for ; listings == 0 || time.Since(began) < o.time/rounds; listings++ {
			var n int64
			for item := range s.ListObjectsIter(ctx, versioned, minio.ListObjectsOptions{Prefix: "d/", WithVersions: side == 0}) {
				if n++; item.Err != nil {
					return 0, item.Err
				}
			}
			if n != o.folders {
				return 0, fmt.Errorf("%d entries, want %d folders", n, o.folders)
			}
		}
		return 1000 * time.Since(began).Seconds() / listings, nil
	})
	if err != nil {
		return nil, fmt.Errorf("list: %w", err)
	}
	name := fmt.Sprintf("list %d folders, versions / ListObjectsV2", o.folders)
	return []row{{name: name, target: "<= 2", format: "%.2f (%.1f ms against %.1f ms)", values: values}}, nil
}
