package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/minio/minio-go/v7"
)

// versionOptions are the flags that only apply with -versions.
type versionOptions struct {
	largeMiB   int64
	older      int64
	folders    int64
	fill       time.Duration
	fillOthers time.Duration
}

// maxCopyMiB is the size of the largest object that CopyObject accepts.
const maxCopyMiB = 5 << 10

func (o options) validateVersions() error {
	switch {
	case o.runs < 1 || o.time < 50*time.Millisecond:
		return fmt.Errorf("-runs is %d and -time is %v: -runs must be at least 1, and -time at least 50ms", o.runs, o.time)
	case o.largeMiB < 1 || o.largeMiB > maxCopyMiB:
		return fmt.Errorf("-large is %d: it must be from 1 to %d MiB, the limit of CopyObject", o.largeMiB, maxCopyMiB)
	case o.older < 1 || o.folders < 1:
		return fmt.Errorf("-older is %d and -folders is %d: both must be at least 1", o.older, o.folders)
	case o.fill < time.Millisecond || o.fillOthers < time.Millisecond:
		return fmt.Errorf("-fill is %v and -fill-others is %v: both must be at least 1ms", o.fill, o.fillOthers)
	}
	return nil
}

// compareVersions measures the cost of versions and copies in Foci and MinIO, and prints the table.
func compareVersions(ctx context.Context, out io.Writer, o options) error {
	if err := o.validateVersions(); err != nil {
		return err
	}
	dir, foci, err := o.prepare()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	systems := append([]system{{"Foci", foci, startFoci(false)}}, installed([]system{minioCluster})...)
	return measureInTurn(out, systems, o.runs, func(i int, y system) ([]row, error) {
		o := o
		if i > 0 {
			o.fill = o.fillOthers
		}
		return y.runVersions(ctx, dir, o)
	})
}

// runVersions starts a system and runs each workload in a new versioned bucket. The large object
// comes first, so that compaction after other workloads does not distort its disk growth.
func (y system) runVersions(ctx context.Context, dir string, o options) (all []row, err error) {
	s, err := y.open(ctx, dir)
	if err != nil {
		return nil, err
	}
	defer s.stop()
	for _, w := range []struct {
		bucket string
		run    func(ctx context.Context, versioned string, o options) ([]row, error)
	}{{"large", s.largeObject}, {"small", s.smallObjects}, {"folders", s.folderListing}, {"history", s.longHistory}} {
		if err := errors.Join(s.MakeBucket(ctx, w.bucket, minio.MakeBucketOptions{}), s.EnableVersioning(ctx, w.bucket)); err != nil {
			return nil, s.explain(fmt.Errorf("create the versioned bucket %s: %w", w.bucket, err))
		}
		rows, err := w.run(ctx, w.bucket, o)
		if err != nil {
			return nil, s.explain(fmt.Errorf("workload %s: %w", w.bucket, err))
		}
		all = append(all, rows...)
	}
	return all, nil
}
