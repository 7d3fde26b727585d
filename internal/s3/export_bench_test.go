package s3

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
)

// BenchmarkExportGet gets the same content as an object and as a file. The gets alternate, so that the machine's load
// affects both equally.
func BenchmarkExportGet(b *testing.B) {
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	d, ctx := newBenchDoor(b), b.Context()
	c, content := d.s.s.Client(), make([]byte, 256<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content) // never fails
	must(focifs.Create(ctx, c, "home", focifs.CreateOptions{}))
	mount, err := focifs.Open(ctx, c, "home", focifs.Options{WriteBack: true})
	must(err)
	must(mount.WriteFile("large", content, 0o644))
	must(mount.Close())
	must(c.AddExport(ctx, "export", "home", 1, 1, client.ExportOptions{}))
	_, err = d.s.s.Put(ctx, foci.Name{Bucket: "plain", Key: "large"}, bytes.NewReader(content), int64(len(content)), client.PutOptions{})
	must(err)

	spent := map[string]time.Duration{}
	for b.Loop() {
		for _, bucket := range []string{"plain", "export"} {
			r, began := d.request("GET", "/"+bucket+"/large", ""), time.Now()
			sigv4.Sign(r, d.pair.AccessKey, d.pair.SecretKey, "UNSIGNED-PAYLOAD", began)
			res, err := d.http.Do(r)
			must(err)
			if n, err := io.Copy(io.Discard, res.Body); res.StatusCode != http.StatusOK || n != int64(len(content)) {
				b.Fatalf("%s: status %d, %d bytes, %v", bucket, res.StatusCode, n, err)
			}
			must(res.Body.Close())
			spent[bucket] += time.Since(began)
		}
	}
	for bucket, took := range spent {
		b.ReportMetric(float64(b.N*len(content))/1e6/took.Seconds(), bucket+"-MB/s")
	}
	b.ReportMetric(spent["plain"].Seconds()/spent["export"].Seconds(), "ratio")
}
