package s3

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3/account"
	"github.com/foci-store/foci/internal/s3/sigv4"
)

// BenchmarkSessions compares the rates of small requests with temporary credentials and with a permanent key. Batches
// of the kinds alternate, so that a change of the machine's load affects all kinds alike. The clients sign each
// request and run in the same process.
func BenchmarkSessions(b *testing.B) {
	d := newDoorWith(b, func(*Config) {})
	const bucket, callers, each = "bench-sessions", 16, 16
	d.bucket(bucket)
	user := d.addUser("bench-"+account.NewSecret()[:8], "*=rw")
	policy := policyOf(bucket, allowing("s3:ListBucket s3:GetBucketLocation", "ARN"), allowing("s3:GetObject s3:PutObject s3:DeleteObject", "ARN/table/*"))
	kinds := []holder{user, user.assume(), user.assume("Policy=" + policy), d.addPolicyUser(user.pair.AccessKey+"-p", "", bucket, allowing("s3:*Object", "ARN/table/*"), denying("s3:*", "ARN/${aws:username}/*"))}
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: callers, DisableCompression: true}}
	batch := func(b *testing.B, h holder, method, body string) time.Duration {
		began := time.Now()
		var running sync.WaitGroup
		for caller := range callers {
			running.Go(func() {
				for range each {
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
	content := noise(1 << 10)
	batch(b, user, http.MethodPut, content)
	for method, body := range map[string]string{http.MethodGet: "", http.MethodPut: content} {
		b.Run(method, func(b *testing.B) {
			took := make([]time.Duration, len(kinds))
			for round := 0; b.Loop(); round++ {
				for i := range kinds {
					kind := (round + i) % len(kinds)
					took[kind] += batch(b, kinds[kind], method, body)
				}
			}
			b.ReportMetric(float64(b.N*callers*each)/took[0].Seconds(), "permanent-requests/s")
			b.ReportMetric(float64(took[0])/float64(took[1]), "session/permanent")
			b.ReportMetric(float64(took[0])/float64(took[2]), "policy/permanent")
			b.ReportMetric(float64(took[0])/float64(took[3]), "identity-policy/permanent")
		})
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
