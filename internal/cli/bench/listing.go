package bench

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Folders is the number of common prefixes among the keys of [Listing].
const Folders = 1000

// ListReport holds the results of [Listing]. Times are in milliseconds.
type ListReport struct {
	Keys    int64   `json:"keys"`
	Walk    float64 `json:"walk_keys_per_second"` // rate of a full listing with sizes and hashes
	PageP50 float64 `json:"page_p50_ms"`          // a page has 1,000 keys
	PageP99 float64 `json:"page_p99_ms"`
	Folders float64 `json:"folders_ms"` // time to list all common prefixes, median of five
}

// Listing puts empty objects under [Folders] common prefixes and measures how fast they are listed.
func Listing(ctx context.Context, s *client.Session, keys int64, concurrency int) (*ListReport, error) {
	prefix := rand.Text()[:8] + "/"
	put := func(ctx context.Context, i int64) error {
		n := foci.Name{Bucket: Bucket, Key: fmt.Sprintf("%s%04d/%08d", prefix, i%Folders, i)}
		_, err := s.Put(ctx, n, bytes.NewReader(nil), 0, client.PutOptions{})
		return err
	}
	fill := Load{Count: keys, Concurrency: concurrency, Ops: []Op{{Do: put}}}
	if r := fill.Run(ctx)[0]; r.Errors > 0 {
		return nil, foci.Errorf(foci.Internal, "uploading the objects for the list benchmark: %d of %d failed; first error: %s", r.Errors, keys, r.FirstErr)
	}
	r := &ListReport{Keys: keys}
	began := time.Now()
	n := int64(0)
	for it, err := range s.List(ctx, Bucket, client.ListOptions{Prefix: prefix}) {
		if err != nil {
			return nil, err
		}
		if n++; it.Hash == [16]byte{} {
			return nil, foci.Errorf(foci.Internal, "key %q is listed without a hash", it.Key)
		}
	}
	if n != keys {
		return nil, foci.Errorf(foci.Internal, "the listing returned %d keys, want %d", n, keys)
	}
	r.Walk = float64(n) / time.Since(began).Seconds()
	pages, err := timePages(ctx, s, prefix)
	if err != nil {
		return nil, err
	}
	r.PageP50, r.PageP99 = pages[len(pages)/2], pages[len(pages)*99/100]
	var folders []float64
	for range 5 {
		began := time.Now()
		found := int64(0)
		for it, err := range s.List(ctx, Bucket, client.ListOptions{Prefix: prefix, Delimiter: "/"}) {
			if err != nil {
				return nil, err
			}
			if it.Prefix {
				found++
			}
		}
		if want := min(keys, Folders); found != want {
			return nil, foci.Errorf(foci.Internal, "the listing returned %d common prefixes, want %d", found, want)
		}
		folders = append(folders, millis(began))
	}
	slices.Sort(folders)
	r.Folders = folders[len(folders)/2]
	return r, nil
}

// timePages lists the prefix page by page, repeating the listing until it has enough samples. It
// returns the page latencies in milliseconds, sorted.
func timePages(ctx context.Context, s *client.Session, prefix string) (took []float64, err error) {
	const minPages = 300 // minimum number of pages for a meaningful p99
	o := client.ListOptions{Prefix: prefix, Limit: 1000}
	for o.After != "" || len(took) < minPages {
		began := time.Now()
		p, err := s.ListPage(ctx, Bucket, o)
		if err != nil {
			return nil, err
		}
		took = append(took, millis(began))
		o.After = p.Next
	}
	slices.Sort(took)
	return took, nil
}

func millis(since time.Time) float64 { return float64(time.Since(since).Microseconds()) / 1e3 }
