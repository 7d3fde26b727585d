package bench

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"strconv"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Bucket is the bucket in which [Objects] stores its objects.
const Bucket = "foci-bench"

// Modes are the loads that [Objects] can generate.
var Modes = []string{"put", "get", "mixed", "append"}

// Options configures [Objects].
type Options struct {
	Mode        string        // one of Modes
	Size        int64         // bytes of each object, or of each append
	Count       int64         // number of operations
	Concurrency int           // number of concurrent operations
	Dir         string        // a directory on the disk whose limit is measured
	Files       int           // files written concurrently to measure the disk limit; 0 uses [LogsPerDisk]
	Time        time.Duration // time limit, after which no operation starts; 0 means no limit
	LimitTime   time.Duration // duration of each limit measurement, before and after the load; 0 skips them
}

// Report holds the results of [Objects]. Each ratio is the cluster's operations per second divided
// by the machine's limit.
type Report struct {
	Mode        string        `json:"mode"`
	Size        int64         `json:"size"`
	Count       int64         `json:"count"`
	Concurrency int           `json:"concurrency"`
	Ack         string        `json:"ack"`
	Results     []RatedResult `json:"results"`
	Limits
	Cost
}

// RatedResult is a result with its ratios to the machine's limits. A ratio is 0 if its limit was not
// measured.
type RatedResult struct {
	Result
	OfDisk float64 `json:"ratio_disk"`
	OfNet  float64 `json:"ratio_net"`
	OfTCP  float64 `json:"ratio_tcp"`
}

// Failed returns how many operations failed.
func (r *Report) Failed() int64 {
	n := int64(0)
	for i := range r.Results {
		n += r.Results[i].Errors
	}
	return n
}

// Objects runs a load of object operations through s. Before and after the load, it measures the
// machine's limits for the same sizes. Failed operations are counted in the report and do not make
// Objects return an error.
func Objects(ctx context.Context, s *client.Session, o Options) (*Report, error) {
	t := newTarget(s, o.Size)
	ops, err := t.ops(ctx, &o)
	if err != nil {
		return nil, err
	}
	return t.measure(ctx, &o, ops)
}

// measure runs the operations between two measurements of the limits.
func (t *target) measure(ctx context.Context, o *Options, ops []Op) (*Report, error) {
	p := Probe{Dir: o.Dir, Files: o.Files, Size: int(o.Size), Callers: o.Concurrency, Time: o.LimitTime}
	if p.Files == 0 {
		var err error
		if p.Files, err = LogsPerDisk(ctx, t.s.Client()); err != nil {
			return nil, err
		}
	}
	m := meter{client: t.s.Client()}
	if _, err := m.awaitIdle(ctx); err != nil { // the objects to read may have just been uploaded
		return nil, err
	}
	before, err := p.measure(ctx)
	if err != nil {
		return nil, err
	}
	r := &Report{Mode: o.Mode, Size: o.Size, Count: o.Count, Concurrency: o.Concurrency}
	l := Load{Ops: ops, Count: o.Count, Concurrency: o.Concurrency, Time: o.Time}
	if err := m.start(ctx); err != nil {
		return nil, err
	}
	results := l.Run(ctx)
	if r.Cost, err = m.stop(ctx, results); err != nil {
		return nil, err
	}
	if ctx.Err() != nil {
		return nil, foci.Errorf(foci.Canceled, "the command was stopped: %w", context.Cause(ctx))
	}
	after, err := p.measure(ctx)
	if err != nil {
		return nil, err
	}
	r.Limits = limitsOf(p.Files, &before, &after)
	for _, res := range results {
		r.Results = append(r.Results, RatedResult{res, r.Disk.ratio(res.PerSecond), r.Net.ratio(res.PerSecond), r.TCP.ratio(res.PerSecond)})
	}
	return r, nil
}

// target generates the operations of a load, on objects under one key prefix.
type target struct {
	s      *client.Session
	prefix string // new for each run
	size   int64
	bytes  []byte // the content of every object; Foci does not deduplicate
}

func newTarget(s *client.Session, size int64) *target {
	t := &target{s: s, prefix: rand.Text()[:8] + "/", size: size, bytes: make([]byte, size)}
	_, _ = rand.Read(t.bytes)
	return t
}

// Limits on the objects that are uploaded before gets are measured.
const (
	preparedObjects = 1024
	preparedBytes   = 1 << 30
)

func (t *target) ops(ctx context.Context, o *Options) ([]Op, error) {
	put := Op{Name: "put", Size: t.size}
	get := Op{Name: "get", Size: t.size}
	switch o.Mode {
	case "put":
		put.Do = t.put
		return []Op{put}, nil
	case "append":
		// Use one object per caller, because a session serializes the appends to an object.
		do := func(ctx context.Context, i int64) error { return t.append(ctx, i%int64(o.Concurrency)) }
		return []Op{{Name: "append", Size: t.size, Do: do}}, nil
	}
	n := max(1, min(o.Count, preparedObjects, preparedBytes/max(1, t.size)))
	fill := Load{Count: n, Concurrency: o.Concurrency, Ops: []Op{{Do: t.put}}}
	if r := fill.Run(ctx)[0]; r.Errors > 0 {
		return nil, foci.Errorf(foci.Internal, "uploading the objects for the read benchmark: %d of %d failed; first error: %s", r.Errors, n, r.FirstErr)
	}
	t.warm(ctx, n, o.Concurrency)
	get.Do = func(ctx context.Context, i int64) error { return t.get(ctx, i%n) }
	if o.Mode == "get" {
		return []Op{get}, nil
	}
	put.Do = func(ctx context.Context, i int64) error { return t.put(ctx, i%n) }
	return []Op{put, get}, nil
}

func (t *target) name(i int64) foci.Name {
	return foci.Name{Bucket: Bucket, Key: t.prefix + strconv.FormatInt(i, 10)}
}

func (t *target) put(ctx context.Context, i int64) error {
	_, err := t.s.Put(ctx, t.name(i), bytes.NewReader(t.bytes), t.size, client.PutOptions{})
	return err
}

func (t *target) append(ctx context.Context, i int64) error {
	_, err := t.s.Append(ctx, t.name(i), bytes.NewReader(t.bytes), t.size)
	return err
}

// warm reads the first n objects once to load the caches. Gets are compared with the network
// limit, so they must not read from the disk, and large objects leave the cache soon after a put.
// Errors are ignored because they recur in the measurement.
func (t *target) warm(ctx context.Context, n int64, callers int) {
	l := Load{Ops: []Op{{Do: t.get}}, Count: n, Concurrency: callers}
	l.Run(ctx)
}

// get reads an object and checks its length.
func (t *target) get(ctx context.Context, i int64) error {
	o, err := t.s.Get(ctx, t.name(i), client.GetOptions{Length: -1})
	if err != nil {
		return err
	}
	defer o.Close()
	n, err := o.WriteTo(io.Discard)
	if err == nil && n != t.size {
		return foci.Errorf(foci.Corrupt, "%v: got %d bytes, want %d", t.name(i), n, t.size)
	}
	return err
}
