package bench

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// S3ListReport holds the results of [S3Listing]. Times are in milliseconds.
type S3ListReport struct {
	ListReport
	// Before and After are the largest resident memory of any node before and after the full listing.
	Before uint64 `json:"node_resident_before_bytes"`
	After  uint64 `json:"node_resident_bytes"`
}

// S3Listing measures S3 listings, with ETags, of empty objects in [Folders] folders. It first
// uploads the objects through S3, unless they remain from an earlier run.
func S3Listing(ctx context.Context, s *client.Session, keys int64, o *S3Options) (*S3ListReport, error) {
	d := o.dial()
	defer d.web.CloseIdleConnections()
	prefix := fmt.Sprintf("s3-list-%d/", keys)
	if err := d.fill(ctx, s, prefix, keys); err != nil {
		return nil, err
	}
	m := meter{client: s.Client()}
	before, err := m.awaitIdle(ctx)
	if err != nil {
		return nil, err
	}
	r := &S3ListReport{ListReport: ListReport{Keys: keys}, Before: before.resident()}
	var pages []float64
	began, n := time.Now(), int64(0)
	for after := ""; after != "" || n == 0; {
		at := time.Now()
		p, err := d.page(ctx, prefix, "", after)
		if err != nil {
			return nil, err
		}
		pages, n, after = append(pages, millis(at)), n+int64(p.keys), p.next
	}
	if n != keys {
		return nil, foci.Errorf(foci.Internal, "the listing returned %d keys, want %d", n, keys)
	}
	r.Walk = float64(n) / time.Since(began).Seconds()
	after, err := m.reports(ctx)
	if err != nil {
		return nil, err
	}
	r.After = after.resident()
	slices.Sort(pages)
	r.PageP50, r.PageP99 = pages[len(pages)/2], pages[len(pages)*99/100]
	var folders []float64
	for range 5 {
		at := time.Now()
		p, err := d.page(ctx, prefix, "/", "")
		if err != nil {
			return nil, err
		}
		if want := min(keys, Folders); int64(p.prefixes) != want {
			return nil, foci.Errorf(foci.Internal, "the listing returned %d common prefixes, want %d", p.prefixes, want)
		}
		folders = append(folders, millis(at))
	}
	r.Folders = Median(folders)
	return r, nil
}

// fill uploads the objects to be listed, unless they already exist.
func (d *s3Client) fill(ctx context.Context, s *client.Session, prefix string, keys int64) error {
	there := int64(0)
	for _, err := range s.List(ctx, Bucket, client.ListOptions{Prefix: prefix}) {
		if err != nil {
			return err
		}
		there++
	}
	if there == keys {
		return nil
	}
	if d.Progress != nil {
		d.Progress(fmt.Sprintf("putting %d objects", keys))
	}
	name := func(i int64) foci.Name {
		return foci.Name{Bucket: Bucket, Key: fmt.Sprintf("%s%04d/%08d", prefix, i%Folders, i)}
	}
	if _, err := s.Put(ctx, name(0), http.NoBody, 0, client.PutOptions{}); err != nil { // creates the bucket
		return err
	}
	put := func(ctx context.Context, i int64) error {
		res, err := d.send(ctx, http.MethodPut, name(i).String(), nil)
		if err != nil {
			return err
		}
		return res.Body.Close()
	}
	l := Load{Count: keys, Concurrency: d.Callers, Ops: []Op{{Do: put}}}
	if r := l.Run(ctx)[0]; r.Errors > 0 {
		return foci.Errorf(foci.Internal, "uploading the objects for the list benchmark: %d of %d failed; first error: %s", r.Errors, keys, r.FirstErr)
	}
	return nil
}

// s3Page summarizes one page of a ListObjectsV2 response.
type s3Page struct {
	keys, prefixes int
	next           string // continuation token; empty on the last page
}

// page fetches a page of 1,000 keys. It only counts the entries, because decoding the XML would
// take longer than the listing.
func (d *s3Client) page(ctx context.Context, prefix, delimiter, after string) (p s3Page, err error) {
	q := url.Values{"list-type": {"2"}, "prefix": {prefix}, "delimiter": {delimiter}}
	if after != "" {
		q.Set("continuation-token", after)
	}
	res, err := d.send(ctx, http.MethodGet, Bucket+"?"+q.Encode(), nil)
	if err != nil {
		return p, err
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		return p, err
	}
	p.keys, p.prefixes = bytes.Count(b, []byte("<ETag>")), bytes.Count(b, []byte("<CommonPrefixes>"))
	_, rest, _ := strings.Cut(string(b), "<NextContinuationToken>")
	p.next, _, _ = strings.Cut(rest, "<")
	return p, nil
}
