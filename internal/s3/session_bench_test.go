package s3

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
)

// BenchmarkSessions compares the rates of small requests with temporary credentials and with a permanent key. Batches
// of the kinds alternate, so that a change of the machine's load affects all kinds alike. The clients sign each
// request and run in the same process.
func BenchmarkSessions(b *testing.B) {
	d := newBenchDoor(b)
	const bucket = "bench-sessions"
	d.bucket(bucket)
	user := d.addUser("bench-"+account.NewSecret()[:8], "*=rw")
	policy := policyOf(bucket, allowing("s3:ListBucket s3:GetBucketLocation", "ARN"), allowing("s3:GetObject s3:PutObject s3:DeleteObject", "ARN/table/*"))
	kinds := []holder{user, user.assume(), user.assume("Policy=" + policy), d.addPolicyUser(user.pair.AccessKey+"-p", "", bucket, allowing("s3:*Object", "ARN/table/*"), denying("s3:*", "ARN/${aws:username}/*"))}
	batch := d.batcher()
	content := noise(1 << 10)
	batch(b, user, bucket, http.MethodPut, content)
	for method, body := range map[string]string{http.MethodGet: "", http.MethodPut: content} {
		b.Run(method, func(b *testing.B) {
			took := make([]time.Duration, len(kinds))
			for round := 0; b.Loop(); round++ {
				for i := range kinds {
					kind := (round + i) % len(kinds)
					took[kind] += batch(b, kinds[kind], bucket, method, body)
				}
			}
			b.ReportMetric(float64(b.N*batchCallers*batchEach)/took[0].Seconds(), "permanent-requests/s")
			b.ReportMetric(float64(took[0])/float64(took[1]), "session/permanent")
			b.ReportMetric(float64(took[0])/float64(took[2]), "policy/permanent")
			b.ReportMetric(float64(took[0])/float64(took[3]), "identity-policy/permanent")
		})
	}
}

// BenchmarkSharedCluster compares small gets with an identity policy, limits for the user and the bucket, and access logs
// against gets with none of them. Batches alternate as in [BenchmarkSessions]. The logs are delivered in the background,
// so that part of their cost slows both kinds.
func BenchmarkSharedCluster(b *testing.B) {
	counts, name := new(accesslog.Counters), "bench-"+account.NewSecret()[:8]
	d := newBenchDoor(b)
	buckets := [2]string{name + "-plain", name + "-teams"}
	users := [2]holder{
		d.addUser(buckets[0], buckets[0]+"=rw"),
		d.addPolicyUser(buckets[1], "", buckets[1], allowing("s3:*Object", "ARN/table/*"), denying("s3:*", "ARN/${aws:username}/*")),
	}
	for _, bucket := range []string{buckets[0], buckets[1], name} {
		d.bucket(bucket)
	}
	d.want(d.with(d.pair).putLogging(buckets[1], loggingXML(name, "")), http.StatusOK, "")
	for _, kind := range []throttle.Kind{throttle.User, throttle.Bucket} {
		l := throttle.Limit{Requests: throttle.MaxRequests, Bytes: throttle.MaxBytes}
		d.check(throttle.Store{Session: d.s.s}.Set(b.Context(), throttle.Subject{Kind: kind, Name: buckets[1]}, l))
	}
	d = d.another(func(c *Config) { c.AccessLogs = counts }) // The old gateway may have cached that these settings do not exist.
	batch := d.batcher()
	for kind := range users {
		batch(b, users[kind], buckets[kind], http.MethodPut, noise(1<<10))
	}
	var took [2]time.Duration
	for round := 0; b.Loop(); round++ {
		for i := range users {
			kind := (round + i) % len(users)
			took[kind] += batch(b, users[kind], buckets[kind], http.MethodGet, "")
		}
	}
	d.s.accessLog.Close()
	requests := b.N * batchCallers * batchEach
	if counts.Delivered() < int64(requests) {
		b.Errorf("%d lines were delivered for %d requests, and the losses are %v", counts.Delivered(), requests, counts.Lost())
	}
	b.ReportMetric(float64(requests)/took[0].Seconds(), "plain-requests/s")
	b.ReportMetric(float64(took[0])/float64(took[1]), "all/plain")
}

// In a batch, each of batchCallers callers sends batchEach requests.
const batchCallers, batchEach = 16, 16

// batcher returns a function that sends a batch of requests, and returns its duration.
func (d *door) batcher() func(b *testing.B, h holder, bucket, method, body string) time.Duration {
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: batchCallers, DisableCompression: true}}
	d.t.Cleanup(web.CloseIdleConnections)
	return func(b *testing.B, h holder, bucket, method, body string) time.Duration {
		began := time.Now()
		var running sync.WaitGroup
		for caller := range batchCallers {
			running.Go(func() {
				for range batchEach {
					r := d.request(method, fmt.Sprint("/", bucket, "/table/", caller), body)
					if h.token != "" {
						r.Header.Set(sigv4.TokenHeader, h.token)
					}
					sigv4.Sign(r, h.pair.AccessKey, h.pair.SecretKey, "", time.Now())
					if err := fetch(web, r); err != nil {
						b.Error(err)
					}
				}
			})
		}
		running.Wait()
		return time.Since(began)
	}
}

func fetch(web *http.Client, r *http.Request) error {
	res, err := web.Do(r)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if _, err := io.Copy(io.Discard, res.Body); err != nil || res.StatusCode == http.StatusOK {
		return err
	}
	return errors.New(res.Status)
}
