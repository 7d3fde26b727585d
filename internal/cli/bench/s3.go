package bench

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/transport/network"
)

// S3Options configures [S3] and the other S3 benchmarks.
type S3Options struct {
	Endpoint             string // URL of a node that serves S3
	AccessKey, SecretKey string
	Callers              int           // number of concurrent operations
	Runs                 int           // number of times every row runs; the report holds the medians
	Count                int64         // maximum operations per row; 0 uses the workload's own count
	Time                 time.Duration // time limit per load, after which no operation starts
	Progress             func(string)  // called with the name of the next measurement; may be nil
	// Network reaches the endpoint. Nil means the operating system's network.
	Network network.Network
}

// S3Report holds the results of [S3].
type S3Report struct {
	Runs int            `json:"runs"`
	Rows []S3Comparison `json:"rows"`
}

// S3Comparison is one row of [S3]: the same operations through the Go client and through S3.
type S3Comparison struct {
	Op     string       `json:"op"`
	Size   int64        `json:"size"`
	Client AccessResult `json:"client"`
	S3     AccessResult `json:"s3"`
	// Ratio is S3's operations per second divided by the Go client's.
	Ratio float64 `json:"ratio"`
	// ExtraCPU is the extra CPU time per operation through S3, in this process and the nodes.
	ExtraCPU float64 `json:"s3_more_cpu_us"`
}

// AccessResult holds the results for one access path: the Go client or S3.
type AccessResult struct {
	PerSecond float64 `json:"ops_per_second"`
	P50       float64 `json:"p50_us"`
	P99       float64 `json:"p99_us"`
	CPU       float64 `json:"cpu_us"` // CPU time per operation in this process and all nodes; 0 means unknown
}

func (d *S3Comparison) figures() []*float64 {
	return []*float64{
		&d.Client.PerSecond, &d.Client.P50, &d.Client.P99, &d.Client.CPU,
		&d.S3.PerSecond, &d.S3.P50, &d.S3.P99, &d.S3.CPU, &d.Ratio, &d.ExtraCPU,
	}
}

// s3Workloads lists the object sizes, each with its number of puts and gets.
var s3Workloads = []workload{{size: 1 << 10, puts: 10_000, gets: 20_000}, {size: 64 << 10, puts: 3000, gets: 6000}, {size: 4 << 20, puts: 200, gets: 400}}

// S3 measures puts and gets, alternating between the Go client and S3 so that both see the same
// conditions. It removes the objects unless ctx is canceled.
func S3(ctx context.Context, s *client.Session, o *S3Options) (*S3Report, error) {
	d := o.dial()
	defer d.web.CloseIdleConnections()
	var runs [][]S3Comparison
	for run := range o.Runs {
		var rows []S3Comparison
		for _, w := range s3Workloads {
			if o.Progress != nil {
				o.Progress(fmt.Sprintf("run %d of %d: %d KiB", run+1, o.Runs, w.size>>10))
			}
			both, err := w.compareS3(ctx, newTarget(s, w.size), &s3Caller{newTarget(s, w.size), d}, o)
			if err != nil {
				return nil, err
			}
			rows = append(rows, both...)
		}
		runs = append(runs, rows)
	}
	return &S3Report{o.Runs, medianRows(runs, (*S3Comparison).figures)}, nil
}

// s3Client is a client of an S3 endpoint.
type s3Client struct {
	*S3Options
	web    *http.Client
	header http.Header // header is added to every request.
}

func (o *S3Options) dial() *s3Client {
	return &s3Client{S3Options: o, web: &http.Client{Transport: &http.Transport{
		DialContext: network.OrOS(o.Network).Dial, MaxIdleConnsPerHost: o.Callers,
		DisableCompression: true, ExpectContinueTimeout: time.Minute,
	}}}
}

// compareS3 measures puts and gets of one size through both access paths.
func (w *workload) compareS3(ctx context.Context, own *target, other *s3Caller, o *S3Options) ([]S3Comparison, error) {
	puts, gets := w.puts, w.gets
	if o.Count > 0 {
		puts, gets = min(puts, o.Count), min(gets, o.Count)
	}
	var ownStored, otherStored int64
	put := S3Comparison{Op: "put", Size: w.size}
	get := S3Comparison{Op: "get", Size: w.size}
	var err error
	for _, step := range []struct {
		d      *AccessResult
		count  int64
		do     func(context.Context, int64) error
		stored *int64
	}{
		{&put.Client, puts, own.put, &ownStored},
		{&put.S3, puts, other.put, &otherStored},
		{&get.Client, gets, func(ctx context.Context, i int64) error { return own.get(ctx, i%ownStored) }, nil},
		{&get.S3, gets, func(ctx context.Context, i int64) error { return other.get(ctx, i%otherStored) }, nil},
	} {
		r, err := own.measure(ctx, &Options{Size: w.size, Count: step.count, Concurrency: o.Callers, Time: o.Time, Files: 1}, []Op{{Size: w.size, Do: step.do}})
		if err != nil {
			return nil, err
		}
		res := &r.Results[0]
		if res.Errors > 0 || res.Count == 0 {
			return nil, foci.Errorf(foci.Internal, "%d of %d operations failed; first error: %s", res.Errors, step.count, res.FirstErr)
		}
		if step.stored != nil {
			*step.stored = res.Count
		}
		*step.d = AccessResult{PerSecond: res.PerSecond, P50: res.P50, P99: res.P99}
		if r.Nodes > 0 {
			step.d.CPU = r.Client + r.Nodes
		}
	}
	if err = own.remove(ctx, ownStored); err == nil {
		err = other.remove(ctx, otherStored)
	}
	rows := []S3Comparison{put, get}
	for i := range rows {
		d := &rows[i]
		d.Ratio = d.S3.PerSecond / d.Client.PerSecond
		if d.S3.CPU > 0 && d.Client.CPU > 0 {
			d.ExtraCPU = d.S3.CPU - d.Client.CPU
		}
	}
	return rows, err
}

// s3Caller performs the operations of a target through S3.
type s3Caller struct {
	*target
	s3Client *s3Client
}

func (c *s3Caller) put(ctx context.Context, i int64) error {
	res, err := c.s3Client.send(ctx, http.MethodPut, c.name(i).String(), bytes.NewReader(c.bytes))
	if err != nil {
		return err
	}
	return res.Body.Close()
}

func (c *s3Caller) get(ctx context.Context, i int64) error {
	res, err := c.s3Client.send(ctx, http.MethodGet, c.name(i).String(), nil)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	n, err := drain(res.Body, c.size)
	if err == nil && n != c.size {
		return foci.Errorf(foci.Corrupt, "%v: got %d bytes, want %d", c.name(i), n, c.size)
	}
	return err
}

// send sends a signed request and returns an error unless it succeeds. The caller closes the
// response body.
func (d *s3Client) send(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, d.Endpoint+"/"+path, body)
	if err != nil {
		return nil, err
	}
	maps.Copy(r.Header, d.header)
	sigv4.Sign(r, d.AccessKey, d.SecretKey, "", time.Now())
	res, err := d.web.Do(r)
	if err != nil {
		return nil, err
	}
	if res.StatusCode != http.StatusOK {
		defer res.Body.Close()
		text, _ := io.ReadAll(io.LimitReader(res.Body, 1<<10)) // a partial body is enough for the error
		return nil, &statusError{method + " " + path, res.Status, text}
	}
	return res, nil
}

// statusError is a response with a status other than 200.
type statusError struct {
	request, status string
	body            []byte
}

// Error implements error.
func (e *statusError) Error() string { return fmt.Sprintf("%s: %s: %s", e.request, e.status, e.body) }

// drain reads and discards a response body of the given size. It uses a large buffer, as the Go
// client does, because [io.Discard] alone would read 8 KiB at a time.
func drain(r io.Reader, size int64) (int64, error) {
	const longest = 256 << 10
	return io.CopyBuffer(struct{ io.Writer }{io.Discard}, r, make([]byte, min(size+1, longest)))
}
