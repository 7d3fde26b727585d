package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
)

// repeated is endless content that repeats one block.
type repeated []byte

// ReadAt implements [io.ReaderAt].
func (r repeated) ReadAt(p []byte, off int64) (n int, err error) {
	for n < len(p) {
		n += copy(p[n:], r[(off+int64(n))%int64(len(r)):])
	}
	return n, nil
}

// largeStep is one operation on the large object.
type largeStep struct {
	name string
	do   func() error
	// check verifies the effect of do. It is not timed.
	check func() error
}

// largeSteps returns the operations in the order in which they must run, starting with the put.
func (s *server) largeSteps(ctx context.Context, b string, size int64) []largeStep {
	content := make(repeated, 1<<20+1)
	_, _ = rand.Read(content)
	var marker string
	holds := func(key string) func() error {
		return func() error { return s.checkTail(ctx, b, key, content, size) }
	}
	put := func(size int64) error {
		_, err := s.PutObject(ctx, b, "object", io.NewSectionReader(content, 0, size), size, minio.PutObjectOptions{})
		return err
	}
	copyTo := func(to, from string) error {
		_, err := s.CopyObject(ctx, minio.CopyDestOptions{Bucket: b, Object: to}, minio.CopySrcOptions{Bucket: b, Object: from})
		return err
	}
	remove := func(key, version string) error {
		return s.RemoveObject(ctx, b, key, minio.RemoveObjectOptions{VersionID: version})
	}
	findMarker := func() error {
		for v := range s.ListObjectsIter(ctx, b, minio.ListObjectsOptions{WithVersions: true}) {
			if marker = v.VersionID; v.Err != nil || v.IsLatest && v.IsDeleteMarker {
				return v.Err
			}
		}
		return errors.New("the current version is not a delete marker")
	}
	return []largeStep{
		{"put", func() error { return put(size) }, holds("object")},
		{"delete", func() error { return remove("object", "") }, findMarker},
		{"undelete", func() error { return remove("object", marker) }, holds("object")},
		{"copy", func() error { return copyTo("copy", "object") }, holds("copy")},
		{"rename", func() error { return errors.Join(copyTo("renamed", "copy"), remove("copy", "")) }, holds("renamed")},
		{"overwrite", func() error { return put(1) }, func() error { return s.checkTail(ctx, b, "object", content, 1) }},
	}
}

// largeObject measures the time and the disk growth of each operation on a large object.
func (s *server) largeObject(ctx context.Context, versioned string, o options) (rows []row, _ error) {
	before, err := s.settledDiskUse()
	if err != nil {
		return nil, err
	}
	var put time.Duration
	for i, step := range s.largeSteps(ctx, versioned, o.largeMiB<<20) {
		began := time.Now()
		if err := step.do(); err != nil {
			return nil, fmt.Errorf("%s: %w", step.name, err)
		}
		took := time.Since(began)
		after, err := s.settledDiskUse()
		if err := errors.Join(err, step.check()); err != nil {
			return nil, fmt.Errorf("after %s: %w", step.name, err)
		}
		name, grown := fmt.Sprintf("%s %d MiB", step.name, o.largeMiB), float64(after-before)/(1<<20)
		if i == 0 {
			put = took
			rows = append(rows, row{name: name, format: "%.2f s, %+.0f MiB", values: []float64{took.Seconds(), grown}})
		} else {
			percent := 100 * took.Seconds() / put.Seconds()
			rows = append(rows, row{name: name, target: "< 1% of put, < 1 MiB", format: "%.2f%% (%.1f ms), %+.2f MiB", values: []float64{percent, 1000 * took.Seconds(), grown}})
		}
		before = after
	}
	return rows, nil
}

// checkTail verifies the size and the last 64 KiB of an object.
func (s *server) checkTail(ctx context.Context, b, key string, content repeated, size int64) error {
	from := max(0, size-64<<10)
	var o minio.GetObjectOptions
	o.Set("Range", fmt.Sprintf("bytes=%d-", from))
	body, _, _, err := minio.Core{Client: s.Client}.GetObject(ctx, b, key, o)
	if err != nil {
		return err
	}
	defer body.Close()
	want := make([]byte, size-from)
	_, _ = content.ReadAt(want, from)
	got, err := io.ReadAll(io.LimitReader(body, int64(len(want))+1))
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("%s has the wrong size or content", key)
	}
	return err
}

// settledDiskUse returns the disk use once two samples agree. A system may acknowledge a write
// before its last replica has stored it, and those bytes must not count towards the next operation.
func (s *server) settledDiskUse() (int64, error) {
	syscall.Sync()
	last := int64(-1)
	for began := time.Now(); time.Since(began) < patience; time.Sleep(300 * time.Millisecond) {
		use, err := s.diskUse()
		if err != nil || use == last {
			return use, err
		}
		last = use
	}
	return 0, fmt.Errorf("the disk use still changes after %v", patience)
}

// diskUse returns the bytes that are allocated to the files of all nodes, as du counts them.
func (s *server) diskUse() (total int64, _ error) {
	err := filepath.Walk(s.dir, func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // the system removed the file during the walk
			return nil
		}
		if err == nil {
			total += 512 * info.Sys().(*syscall.Stat_t).Blocks
		}
		return err
	})
	return total, err
}
