package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sys/unix"
)

const codedNodes = 6

// compareErasure measures six nodes with the code 4+2, in Foci and MinIO, and six nodes of Foci with three replicas.
func compareErasure(ctx context.Context, out io.Writer, o options) error {
	if err := o.validate(); err != nil {
		return err
	}
	if o.codedMiB < 5 || o.codedMiB > 1024 {
		return fmt.Errorf("-coded is %d: it must be from 5 to 1024 MiB", o.codedMiB)
	}
	dir, foci, err := o.prepare()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	systems := append([]system{
		{"Foci 4+2", foci, startSixFoci("--groups", "1,2,3,4,5,6", "--erasure", "4+2")},
		{"Foci, 3 replicas", foci, startSixFoci("--groups", "1,4,5")},
	}, installed([]system{{"MinIO 4+2", "minio", startCodedMinIO}})...)
	return measureInTurn(out, systems, o.runs, func(_ int, y system) ([]row, error) { return y.runErasure(ctx, dir, o) })
}

// startSixFoci returns a function that starts six nodes in six groups, and creates the bucket with the given flags.
// All groups are default groups, so that S3 survives the two nodes that the benchmark kills.
func startSixFoci(bucketFlags ...string) func(*server) error {
	return func(s *server) error {
		if err := startFoci(false, "--nodes", "6", "--groups", "6", "--replicas", "6")(s); err != nil {
			return err
		}
		_, err := s.command("", append([]string{"bucket", "create", bucket}, bucketFlags...)...)
		return err
	}
}

// startCodedMinIO starts six nodes with one directory each, and two parity shards.
func startCodedMinIO(s *server) error {
	return s.spawnMinIO(codedNodes, codedNodes, "MINIO_STORAGE_CLASS_STANDARD=EC:2")
}

// runErasure starts a system and returns its column of the table. The last rows are measured after the second and third node
// have been killed. In Foci, those nodes hold data shards, and none of the three replicas.
func (y system) runErasure(ctx context.Context, dir string, o options) (rows []row, err error) {
	s, err := y.open(ctx, dir)
	if err != nil {
		return nil, err
	}
	defer s.stop()
	add := func(name, format string, value float64) {
		rows = append(rows, row{name: name, format: format, values: []float64{value}})
	}
	sizes := []int{4 << 20, int(o.codedMiB) << 20}
	stored, allUp := make([]int64, len(sizes)), make([]float64, len(sizes))
	for i, size := range sizes {
		content := make([]byte, size)
		_, _ = rand.Read(content)
		var put float64
		used, written, err := s.diskCost(func() (err error) {
			stored[i], put, err = s.putLoad(ctx, content, 2<<30/int64(size), o.time)
			return err
		})
		if err == nil {
			allUp[i], err = s.getLoad(ctx, size, stored[i], o.time)
		}
		if err != nil {
			return nil, s.explain(err)
		}
		of, total := fmt.Sprintf("%d MiB", size>>20), float64(stored[i])*float64(size)
		add("put "+of+", per s", "%.1f", put)
		add("get "+of+", per s", "%.1f", allUp[i])
		add("bytes on disk per byte, "+of, "%.3f", float64(used)/total)
		add("bytes written per byte, "+of, "%.3f", float64(written)/total)
	}
	read, err := s.rangeCost(ctx, sizes[0], stored[0])
	if err != nil {
		return nil, s.explain(err)
	}
	add("KiB read from disk for 64 KiB", "%.0f", read/1024)
	for i, size := range sizes { // These gets fill the page cache again.
		if _, _, err := load(patience, stored[i], func(n int64) error { return s.getObject(ctx, size, n) }); err != nil {
			return nil, s.explain(err)
		}
	}
	if err := errors.Join(syscall.Kill(s.pids[1], syscall.SIGKILL), syscall.Kill(s.pids[2], syscall.SIGKILL)); err != nil {
		return nil, err
	}
	for i, size := range sizes {
		degraded, err := s.getLoad(ctx, size, stored[i], o.time)
		if err != nil {
			return nil, s.explain(err)
		}
		add(fmt.Sprintf("get %d MiB with two nodes down, ratio", size>>20), "%.2f", degraded/allUp[i])
	}
	return rows, nil
}

// diskCost returns the growth of the system's files during some work, and the bytes that its processes wrote to disk.
func (s *server) diskCost(work func() error) (used, written int64, err error) {
	usedBefore, errBefore := s.settledDiskUse()
	writtenBefore, errCounter := s.ioCounter("write_bytes")
	if err := errors.Join(errBefore, errCounter, work()); err != nil {
		return 0, 0, err
	}
	used, err = s.settledDiskUse()
	written, errCounter = s.ioCounter("write_bytes")
	return used - usedBefore, written - writtenBefore, errors.Join(err, errCounter)
}

// rangeCost returns the mean number of bytes that the processes read from disk for a 64 KiB range, with an empty page cache.
func (s *server) rangeCost(ctx context.Context, size int, stored int64) (float64, error) {
	errEvict := s.evict()
	before, err := s.ioCounter("read_bytes")
	if err = errors.Join(errEvict, err); err != nil {
		return 0, err
	}
	done, _, err := load(time.Minute, stored, func(i int64) error {
		var opts minio.GetObjectOptions
		from := (i*1_000_003 + 777) % int64(size-64<<10) // The ranges are not aligned.
		if err := opts.SetRange(from, from+64<<10-1); err != nil {
			return err
		}
		return s.get(ctx, objectKey(size, i), 64<<10, opts)
	})
	after, errCounter := s.ioCounter("read_bytes")
	return float64(after-before) / float64(done), errors.Join(err, errCounter)
}

// evict removes the system's files from the page cache.
func (s *server) evict() error {
	syscall.Sync()
	return filepath.WalkDir(s.dir, func(path string, d fs.DirEntry, err error) error {
		var f *os.File
		if err == nil && d.Type().IsRegular() {
			f, err = os.Open(path)
		}
		if f != nil {
			return errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
		}
		if errors.Is(err, fs.ErrNotExist) { // The system has removed the file during the walk.
			return nil
		}
		return err
	})
}

// ioCounter returns the sum of a field of /proc/PID/io over the system's nodes.
func (s *server) ioCounter(field string) (sum int64, _ error) {
	for _, pid := range s.pids {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
		if err != nil {
			return 0, err
		}
		var n int64
		_, value, _ := strings.Cut(string(text), "\n"+field+": ")
		if _, err := fmt.Sscan(value, &n); err != nil {
			return 0, fmt.Errorf("read %s of process %d: %w", field, pid, err)
		}
		sum += n
	}
	return sum, nil
}
