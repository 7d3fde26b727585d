package s3

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/internal/s3proto/sigv4"
)

// BenchmarkEncryption compares SSE-S3 and SSE-C with plain puts and gets. It reports the plain rate, and
// the rate of each method divided by the plain rate. An iteration sends one batch of requests with each
// method, so that other activity on the machine affects the methods equally. The clients, the gateway
// and three nodes share one process. No request uses TLS: the gateway trusts the clients as proxies.
func BenchmarkEncryption(b *testing.B) {
	d, c := newBenchDoor(b, behindTLSProxy), newCustomer()
	d.bucket("bench-encryption")
	methods := []struct {
		name    string
		headers map[string][]string // headers is indexed by the HTTP method.
	}{
		{"plain", nil},
		{"sse-s3", map[string][]string{http.MethodPut: useS3}},
		{"sse-c", map[string][]string{http.MethodPut: c.key, http.MethodGet: c.key}},
	}
	for _, size := range []struct{ bytes, batch int }{{1 << 10, 512}, {4 << 20, 32}} {
		for _, verb := range []string{http.MethodPut, http.MethodGet} {
			b.Run(fmt.Sprintf("%s/%dKiB", verb, size.bytes>>10), func(b *testing.B) {
				web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}}
				defer web.CloseIdleConnections()
				content := []byte(noise(size.bytes))
				run := func(verb string, i int) time.Duration {
					began, m := time.Now(), methods[i]
					err := inBatch(size.batch, func(number int64) error {
						return d.transfer(web, d.request(verb, fmt.Sprintf("/bench-encryption/%s/%d/%d", m.name, size.bytes, number), "", m.headers[verb]...), content)
					})
					if err != nil {
						b.Fatal(err)
					}
					return time.Since(began)
				}
				for i := range methods {
					run(http.MethodPut, i)
				}
				spent := make([]time.Duration, len(methods))
				for round := 0; b.Loop(); round++ {
					for turn := range methods {
						i := (round + turn) % len(methods) // The first method changes in every round.
						spent[i] += run(verb, i)
					}
				}
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(float64(b.N*size.batch)/spent[0].Seconds(), "plain/s")
				for i := 1; i < len(methods); i++ {
					b.ReportMetric(float64(spent[0])/float64(spent[i]), methods[i].name+"/plain")
				}
			})
		}
	}
}

// inBatch calls do with the numbers from 1 to count, from 16 goroutines.
func inBatch(count int, do func(number int64) error) error {
	var callers errgroup.Group
	var next atomic.Int64
	for range 16 {
		callers.Go(func() error {
			for number := next.Add(1); number <= int64(count); number = next.Add(1) {
				if err := do(number); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return callers.Wait()
}

// transfer signs and sends a put of the content, or a get that must return as many bytes.
func (d *door) transfer(web *http.Client, r *http.Request, content []byte) error {
	want := int64(len(content))
	if r.Method == http.MethodPut {
		r.Body, r.ContentLength, r.GetBody, want = io.NopCloser(bytes.NewReader(content)), want, nil, 0
	}
	sigv4.Sign(r, d.pair.AccessKey, d.pair.SecretKey, "", time.Now())
	res, err := web.Do(r)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, res.Body, make([]byte, min(want+1, 256<<10)))
	if err == nil && (res.StatusCode != http.StatusOK || n != want) {
		err = fmt.Errorf("%s %s returned %s with %d bytes", r.Method, r.URL.Path, res.Status, n)
	}
	return err
}
