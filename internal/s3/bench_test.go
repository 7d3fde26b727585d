package s3

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// newBenchDoor returns a server of three nodes that run in real time.
func newBenchDoor(b *testing.B, changes ...func(*Config)) *door {
	return newDoorOn(b, testcluster.StartInRealTime(b, testcluster.Config{}), changes...)
}

// Puts and gets by S3 and, to compare, by the Go client in the same process: 16 callers,
// three nodes in this process, too.
func BenchmarkObjects(b *testing.B) {
	s := newBenchDoor(b).s
	session := s.cfg.Session
	by := map[string]func(method, key string, content []byte) error{
		"s3": overHTTP(b, s.Addr().String()),
		"client": func(method, key string, content []byte) error {
			n := foci.Name{Bucket: "bench-test", Key: key}
			if method == http.MethodPut {
				_, err := session.Put(b.Context(), n, io.MultiReader(bytes.NewReader(content)), int64(len(content)), client.PutOptions{})
				return err
			}
			r, err := session.Get(b.Context(), n, client.GetOptions{})
			if err != nil {
				return err
			}
			defer r.Close()
			_, err = io.Copy(io.Discard, r)
			return err
		},
	}
	if err := by["client"](http.MethodPut, "first", nil); err != nil { // which makes the bucket
		b.Fatal(err)
	}
	for _, size := range []int{1 << 10, 4 << 20} {
		for _, method := range []string{http.MethodPut, http.MethodGet} {
			for _, name := range []string{"client", "s3"} {
				b.Run(fmt.Sprintf("%s/%d/%s", method, size, name), func(b *testing.B) { load(b, by[name], method, size) })
			}
		}
	}
}

// overHTTP puts and gets by S3.
func overHTTP(b *testing.B, addr string) func(method, key string, content []byte) error {
	pair, err := account.NewPair(account.Open, "tester", rights.Data())
	if err != nil {
		b.Fatal(err)
	}
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}}
	return func(method, key string, content []byte) error {
		r, err := http.NewRequest(method, "http://"+addr+"/bench-test/"+key, bytes.NewReader(content))
		if err != nil {
			return err
		}
		sigv4.Sign(r, pair.AccessKey, pair.SecretKey, "", time.Now())
		res, err := web.Do(r)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusOK {
			return fmt.Errorf("%s", res.Status)
		}
		_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, res.Body, make([]byte, min(res.ContentLength+1, 256<<10)))
		return err
	}
}

// load runs 16 callers over 64 keys, which it writes first.
func load(b *testing.B, do func(method, key string, content []byte) error, method string, size int) {
	content := make([]byte, size)
	for i := range 64 {
		if err := do(http.MethodPut, fmt.Sprint(size, "-", i), content); err != nil {
			b.Fatal(err)
		}
	}
	if method == http.MethodGet {
		content = nil
	}
	b.SetBytes(int64(size))
	b.SetParallelism(max(1, 16/runtime.GOMAXPROCS(0)))
	var next atomic.Int64
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if err := do(method, fmt.Sprint(size, "-", next.Add(1)%64), content); err != nil {
				b.Error(err)
				return
			}
		}
	})
}
