package main

import (
	"context"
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
	known := []string{"space", "range", "degraded"}
	for _, size := range o.codedSizes() {
		known = append(known, loadName("put", size), loadName("get", size))
	}
	if err := o.rows.validate("-rows", known); err != nil {
		return err
	}
	dir, foci, err := o.prepare()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	systems, err := o.chooseSystems([]system{
		{"Foci-4+2", "", startSixFoci("--groups", "1,2,3,4,5,6", "--erasure", "4+2")},
		{"Foci-replicas", "", startSixFoci("--groups", "1,4,5")},
		{"MinIO-4+2", "minio", startCodedMinIO},
	}, foci)
	if err != nil {
		return err
	}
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

func (o options) codedSizes() []int { return []int{4 << 20, int(o.codedMiB) << 20} }

// erasureRun is the measurement of one system with six nodes.
type erasureRun struct {
	*server
	o    options
	rows []row
	sets []codedSet
}

// codedSet describes the stored objects of one size.
type codedSet struct {
	size    int
	stored  int64
	getRate float64 // getRate is the rate of gets with all nodes up.
}

// runErasure starts a system and returns its column of the table.
func (y system) runErasure(ctx context.Context, dir string, o options) ([]row, error) {
	s, err := y.open(ctx, dir)
	if err != nil {
		return nil, err
	}
	defer s.stop()
	r := &erasureRun{server: s, o: o}
	if err := r.measureAll(ctx); err != nil {
		return nil, s.explain(err)
	}
	return r.rows, nil
}

func (r *erasureRun) add(name, format string, value float64) {
	r.rows = append(r.rows, row{name: name, format: format, values: []float64{value}})
}

// measureAll measures the chosen rows.
func (r *erasureRun) measureAll(ctx context.Context) error {
	for _, size := range r.o.codedSizes() {
		if !r.o.rows.includes(loadName("put", size), loadName("get", size), "space", "range", "degraded") {
			continue
		}
		if err := r.measureSize(ctx, size); err != nil {
			return err
		}
	}
	if r.o.rows.includes("range") {
		read, err := r.rangeCost(ctx, r.sets[0].size, 64<<10, r.sets[0].stored)
		if err != nil {
			return err
		}
		r.add("KiB read from disk for 64 KiB", "%.0f", read/1024)
	}
	if r.o.rows.includes("degraded") {
		return r.measureDegraded(ctx)
	}
	return nil
}

// measureSize stores the objects of one size, and adds the chosen rows for their puts, gets and space.
func (r *erasureRun) measureSize(ctx context.Context, size int) (err error) {
	var puts, gets result
	put := func() (err error) {
		puts, err = r.measurePuts(ctx, size, 2<<30/int64(size), r.o.time)
		return err
	}
	var used, written int64
	if r.o.rows.includes("space") {
		used, written, err = r.diskCost(put)
	} else {
		err = put()
	}
	if err == nil && r.o.rows.includes(loadName("get", size), "degraded") {
		gets, err = r.measureGets(ctx, size, puts.calls, r.o.time)
	}
	if err != nil {
		return err
	}
	r.sets = append(r.sets, codedSet{size: size, stored: puts.calls, getRate: gets.rate})
	if r.o.rows.includes(loadName("put", size)) {
		r.rows = append(r.rows, puts.rows("put", size)...)
	}
	if r.o.rows.includes(loadName("get", size)) {
		r.rows = append(r.rows, gets.rows("get", size)...)
	}
	if r.o.rows.includes("space") {
		total := float64(puts.calls) * float64(size)
		r.add(fmt.Sprintf("bytes on disk per byte, %d MiB", size>>20), "%.3f", float64(used)/total)
		r.add(fmt.Sprintf("bytes written per byte, %d MiB", size>>20), "%.3f", float64(written)/total)
	}
	return nil
}

// measureDegraded kills the second and third node, and measures the gets again. In Foci's coded bucket, those nodes
// hold data shards. In its replicated bucket, they hold none of the three replicas.
func (r *erasureRun) measureDegraded(ctx context.Context) error {
	for _, set := range r.sets { // These gets fill the page cache again.
		if _, _, err := load(patience, set.stored, func(n int64) error { return r.getObject(ctx, set.size, n) }); err != nil {
			return err
		}
	}
	if err := errors.Join(syscall.Kill(r.pids[1], syscall.SIGKILL), syscall.Kill(r.pids[2], syscall.SIGKILL)); err != nil {
		return err
	}
	for _, set := range r.sets {
		_, rate, err := r.getLoad(ctx, set.size, set.stored, r.o.time)
		if err != nil {
			return err
		}
		r.add(fmt.Sprintf("get %d MiB with two nodes down, ratio", set.size>>20), "%.2f", rate/set.getRate)
	}
	return nil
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

// rangeCost returns the mean number of bytes that the processes read from disk for a range of the given length, with an empty page cache.
func (s *server) rangeCost(ctx context.Context, size int, length, stored int64) (float64, error) {
	errEvict := s.evict()
	before, err := s.ioCounter("read_bytes")
	if err = errors.Join(errEvict, err); err != nil {
		return 0, err
	}
	done, _, err := load(time.Minute, stored, func(i int64) error {
		var opts minio.GetObjectOptions
		from := (i*1_000_003 + 777) % (int64(size) - length) // The ranges are not aligned.
		if err := opts.SetRange(from, from+length-1); err != nil {
			return err
		}
		return s.get(ctx, objectKey(size, i), int(length), opts)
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
