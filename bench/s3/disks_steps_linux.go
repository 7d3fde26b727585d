package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// requestPause is the time between a response and the next request in the "latency" step.
	requestPause = 25 * time.Millisecond
	// One in requestsPerPut requests of the "latency" step is a put.
	requestsPerPut = 5
	// maxSettling is how long a step waits for the disks to finish earlier work.
	maxSettling = 20 * time.Second
)

func (set objectSet) bytes() int64 { return set.count * set.kib << 10 }

func (set objectSet) String() string {
	if set.kib%1024 == 0 {
		return fmt.Sprintf("%d x %d MiB", set.count, set.kib>>10)
	}
	return fmt.Sprintf("%d x %d KiB", set.count, set.kib)
}

func (set objectSet) randomContent() []byte {
	content := make([]byte, set.kib<<10)
	_, _ = rand.Read(content)
	return content
}

// scatteredKey returns the key of object i. The order of the keys is unrelated to the order of the puts.
func scatteredKey(folder string, i int64) string {
	sum := sha256.Sum256(fmt.Append(nil, i))
	return fmt.Sprintf("%s/%x/%x", folder, sum[0]%16, sum[1:9])
}

func (r *diskRun) runSteps(ctx context.Context) error {
	for _, step := range []struct {
		chosen bool
		run    func(context.Context) error
	}{
		{true, func(ctx context.Context) error { return r.awaitReady(ctx, r.nodes) }},
		{r.small.count > 0, func(ctx context.Context) error { return r.putAll(ctx, "small", r.small) }},
		{r.large.count > 0, func(ctx context.Context) error { return r.putAll(ctx, "large", r.large) }},
		{r.runs("start"), r.measureStart},
		{r.runs("list"), r.measureListing},
		{r.runs("get"), r.measureGets},
		{r.runs("idle"), r.measureIdle},
		{r.runs("rebuild"), func(ctx context.Context) error { return r.measureRebuild(ctx, "rebuild one disk", false) }},
		{r.runs("latency"), r.measureLatency},
	} {
		if !step.chosen {
			continue
		}
		if err := step.run(ctx); err != nil {
			return err
		}
	}
	return nil
}

// awaitReady waits until the first n nodes and the bucket are available.
func (r *diskRun) awaitReady(ctx context.Context, n int) error {
	err := eventually(func() (err error) {
		for i := 0; i < n && err == nil; i++ {
			err = r.store.ready(ctx, r.server, i)
		}
		if err == nil {
			_, err = r.server.BucketExists(ctx, bucket)
		}
		if ctx.Err() != nil {
			return nil
		}
		return err
	})
	return errors.Join(err, ctx.Err())
}

// settle waits until no disk has transferred anything for a second, or at most for maxSettling.
func (r *diskRun) settle(ctx context.Context) error {
	var before []diskWork
	for began := time.Now(); time.Since(began) < maxSettling; {
		now, err := r.diskWork()
		if err != nil || slices.Equal(now, before) {
			return err
		}
		before = now
		if err := pause(ctx, time.Second); err != nil {
			return err
		}
	}
	return nil
}

// stopAndEvict stops the nodes and empties the kernel's caches. If the argument blank is a disk's index, stopAndEvict
// also erases that disk.
func (r *diskRun) stopAndEvict(blank int) error {
	r.server.terminate()
	return r.onEachDisk(func(i int) error { return r.disks[i].remount(i == blank) })
}

const noDisk = -1

// restartCold restarts the nodes with empty caches.
func (r *diskRun) restartCold(ctx context.Context) error {
	err := r.stopAndEvict(noDisk)
	if err == nil {
		err = r.start(ctx, r.nodes)
	}
	if err != nil {
		return err
	}
	return r.settle(ctx)
}

// start starts all nodes, and waits for the first n.
func (r *diskRun) start(ctx context.Context, n int) error {
	if err := r.store.restart(r.server); err != nil {
		return err
	}
	return r.awaitReady(ctx, n)
}

// storedBytes returns the size of the files in the data directory of the last node.
func (r *diskRun) storedBytes() (sum int64, _ error) {
	files, err := filesBelow(r.server.dataDir(r.nodes - 1))
	for _, size := range files {
		sum += size
	}
	return sum, err
}

// measureTransfer is like [diskRun.measure], and also records how much the step adds to the last disk.
func (r *diskRun) measureTransfer(name string, step func(*diskRow) error) error {
	before, err := r.storedBytes()
	if err == nil {
		err = r.measure(name, step)
	}
	if err != nil {
		return err
	}
	after, err := r.storedBytes()
	r.rows[len(r.rows)-1].useful = after - before
	return err
}

func (r *diskRun) put(ctx context.Context, folder string, content []byte, i int64) error {
	body := io.NewSectionReader(distinct{content, i}, 0, int64(len(content)))
	opts := minio.PutObjectOptions{DisableMultipart: true, DisableContentSha256: true} // Hashing could make the CPU the bottleneck.
	_, err := r.server.PutObject(ctx, bucket, scatteredKey(folder, i), body, body.Size(), opts)
	return err
}

// get reads one of the objects of a set. Consecutive values of i give objects that were not stored together.
func (r *diskRun) get(ctx context.Context, folder string, set objectSet, i int64) error {
	const prime = 1_000_003
	return r.server.get(ctx, scatteredKey(folder, i*prime%set.count), int(set.kib<<10), minio.GetObjectOptions{})
}

func (r *diskRun) putAll(ctx context.Context, folder string, set objectSet) error {
	content := set.randomContent()
	if err := r.settle(ctx); err != nil {
		return err
	}
	return r.measureTransfer(fmt.Sprint("put ", set), func(*diskRow) error {
		_, _, err := load(unlimited, set.count, func(i int64) error { return r.put(ctx, folder, content, i) })
		return err
	})
}

func (r *diskRun) measureStart(ctx context.Context) error {
	if err := r.stopAndEvict(noDisk); err != nil {
		return err
	}
	return r.measure("start", func(*diskRow) error { return r.start(ctx, r.nodes) })
}

func (r *diskRun) measureListing(ctx context.Context) error {
	if err := r.restartCold(ctx); err != nil {
		return err
	}
	return r.measure(fmt.Sprintf("list %d keys, cold", r.small.count), func(*diskRow) error {
		keys := int64(0)
		for entry := range r.server.ListObjects(ctx, bucket, minio.ListObjectsOptions{Prefix: "small/", Recursive: true}) {
			if entry.Err != nil {
				return entry.Err
			}
			keys++
		}
		if keys != r.small.count {
			return fmt.Errorf("the listing has %d keys", keys)
		}
		return nil
	})
}

// measureGets gets a tenth of the small objects, and all large objects.
func (r *diskRun) measureGets(ctx context.Context) error {
	err := r.restartCold(ctx)
	if err == nil {
		err = r.getSome(ctx, "small", r.small, (r.small.count+9)/10)
	}
	if err == nil {
		err = r.getSome(ctx, "large", r.large, r.large.count)
	}
	return err
}

// getSome measures the gets of n objects of a set.
func (r *diskRun) getSome(ctx context.Context, folder string, set objectSet, n int64) error {
	if n == 0 {
		return nil
	}
	return r.measure(fmt.Sprintf("get %v, cold", objectSet{n, set.kib}), func(*diskRow) error {
		_, _, err := load(unlimited, n, func(i int64) error { return r.get(ctx, folder, set, i) })
		return err
	})
}

func (r *diskRun) measureIdle(ctx context.Context) error {
	if err := r.settle(ctx); err != nil {
		return err
	}
	return r.measure("idle", func(*diskRow) error { return pause(ctx, r.idle) })
}

// measureRebuild replaces the last disk with a blank disk, and rebuilds it from sources with empty caches.
func (r *diskRun) measureRebuild(ctx context.Context, name string, withRequests bool) error {
	last := r.nodes - 1
	if err := r.settle(ctx); err != nil {
		return err
	}
	rebuild, err := r.store.rebuilder(r.server, last)
	if rebuild == nil || err != nil {
		return err
	}
	if err := r.stopAndEvict(last); err != nil {
		return err
	}
	if err := r.start(ctx, last); err != nil {
		return err
	}
	return r.measureTransfer(name, func(row *diskRow) error {
		if !withRequests {
			return rebuild(ctx)
		}
		return r.requestDuring(ctx, row, rebuild)
	})
}

func (r *diskRun) measureLatency(ctx context.Context) error {
	if err := r.restartCold(ctx); err != nil {
		return err
	}
	err := r.measure("requests", func(row *diskRow) error {
		return r.requestDuring(ctx, row, func(ctx context.Context) error { return pause(ctx, r.idle) })
	})
	if err != nil {
		return err
	}
	return r.measureRebuild(ctx, "requests during a rebuild", true)
}

// requestDuring gets and puts small objects, one at a time, until work returns. It adds their latencies to the row.
func (r *diskRun) requestDuring(ctx context.Context, row *diskRow, work func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	content, done := r.small.randomContent(), make(chan error, 1)
	go func() { done <- work(ctx) }()
	for i := int64(1); ; i++ {
		var err error
		began := time.Now()
		if i%requestsPerPut == 0 {
			r.puts++
			err = r.put(ctx, "later", content, r.puts)
		} else {
			err = r.get(ctx, "small", r.small, i)
		}
		if err != nil {
			cancel()
			<-done
			return err
		}
		row.latencies = append(row.latencies, time.Since(began))
		select {
		case err := <-done:
			return err
		case <-time.After(requestPause):
		}
	}
}
