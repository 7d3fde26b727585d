package integration

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/testing/s3fault"
)

var listings = s3fault.On(s3fault.List, s3fault.ListVersions)

// listKeys returns the keys of a listing up to its end or its error.
func listKeys(ctx context.Context, s *s3store.Store, bucket string, o s3store.ListOptions) (keys []string, err error) {
	for entry, err := range s.List(ctx, bucket, o) {
		if err != nil {
			return keys, err
		}
		keys = append(keys, entry.Key)
	}
	return keys, nil
}

func (r *storeRig) wantKeys(o s3store.ListOptions, want ...string) {
	r.t.Helper()
	if got, err := listKeys(r.t.Context(), r.Store, r.bucket, o); err != nil || !slices.Equal(got, want) {
		r.t.Errorf("%+v lists %q, %v; want %q", o, got, err, want)
	}
}

// Every key is once the last key of a page, so every key is also used as a marker.
func oddKeys(r *storeRig) {
	keys := []string{"<IsTruncated>false<", "a b", "a%2Bb", "a&b=c?d#e", "a+b", "ctl\x01\r\n", "dir/größe", "z😀"}
	for _, key := range keys {
		r.put(key, []byte(key))
		r.wantContent(key, []byte(key))
	}
	for _, versions := range []bool{false, true} {
		r.wantKeys(s3store.ListOptions{Versions: versions, PageSize: 1}, keys...)
		r.wantKeys(s3store.ListOptions{Versions: versions, After: "a+b"}, keys[5:]...)
		r.wantKeys(s3store.ListOptions{Versions: versions, Prefix: "a+"}, "a+b")
		r.wantKeys(s3store.ListOptions{Versions: versions, Prefix: "d", Folders: true}, "dir/")
		empty := r.proxy.Inject(listings, s3fault.EmptyPages())
		r.wantKeys(s3store.ListOptions{Versions: versions, PageSize: 3}, keys...)
		if empty.Remove(); empty.Hits() < 6 {
			r.t.Errorf("only %d pages were requested", empty.Hits())
		}
	}
}

func versionsAcrossPages(r *storeRig) {
	check(r.t, r.Client.EnableVersioning(r.t.Context(), r.bucket))
	for _, key := range []string{"a", "b", "b", "b", "c"} {
		r.put(key, nil)
	}
	check(r.t, r.Remove(r.t.Context(), r.bucket, "b", minio.RemoveObjectOptions{}))
	r.wantKeys(s3store.ListOptions{Versions: true, PageSize: 2}, "a", "b", "b", "b", "b", "c")
	r.wantKeys(s3store.ListOptions{Versions: true, After: "b"}, "c")
	r.wantKeys(s3store.ListOptions{}, "a", "c")
}

func brokenListings(r *storeRig) {
	for _, key := range []string{"a", "b", "c"} {
		r.put(key, nil)
	}
	impatient := r.with(s3store.Options{Attempts: 1})
	for _, versions := range []bool{false, true} {
		o, root := s3store.ListOptions{Versions: versions, PageSize: 1}, map[bool]string{false: "ListBucketResult", true: "ListVersionsResult"}[versions]
		for name, fault := range map[string]s3fault.Fault{
			"an error in a 200":    s3fault.ErrorIn200,
			"a cut response":       s3fault.CutResponse,
			"an empty body":        s3fault.Respond(http.StatusOK, ""),
			"a web page":           s3fault.Respond(http.StatusOK, "<html><body>Please log in</body></html>"),
			"no IsTruncated":       s3fault.Respond(http.StatusOK, "<"+root+"></"+root+">"),
			"no position":          s3fault.Respond(http.StatusOK, "<"+root+"><IsTruncated>true</IsTruncated></"+root+">"),
			"an unclosed document": s3fault.Respond(http.StatusOK, "<"+root+"><IsTruncated>false</IsTruncated>"),
			"the same position": s3fault.Respond(http.StatusOK, "<"+root+"><IsTruncated>true</IsTruncated>"+
				map[bool]string{false: "<NextContinuationToken>x</NextContinuationToken>", true: "<NextKeyMarker>x</NextKeyMarker>"}[versions]+"</"+root+">"),
		} {
			rule := r.proxy.Inject(s3fault.Match{Ops: listings.Ops, Skip: 1}, fault)
			if keys, err := listKeys(r.t.Context(), impatient, r.bucket, o); s3store.Classify(err) != s3store.Down || len(keys) != 1 {
				r.t.Errorf("%s as the second page of %+v: %q, %v", name, o, keys, err)
			}
			rule.Remove()
		}
		ctx, cancel := context.WithCancel(r.t.Context())
		var last error
		for _, last = range r.List(ctx, r.bucket, o) {
			cancel()
		}
		cancel()
		wantClass(r.t, s3store.Local, "canceled", last)
	}
}

// A store omits the version marker if a page ends with the last version of a key.
func TestVersionMarkerIsNotReused(t *testing.T) {
	t.Parallel()
	pages := map[string]string{
		" ":    "<IsTruncated>true</IsTruncated><NextKeyMarker>a</NextKeyMarker><NextVersionIdMarker>v1</NextVersionIdMarker><Version><Key>a</Key></Version>",
		"a v1": "<IsTruncated>true</IsTruncated><NextKeyMarker>b</NextKeyMarker><Version><Key>b</Key></Version>",
		"b ":   "<IsTruncated>false</IsTruncated><Version><Key>c</Key></Version>",
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "<ListVersionsResult>%s</ListVersionsResult>", pages[r.FormValue("key-marker")+" "+r.FormValue("version-id-marker")])
	}))
	defer server.Close()
	s := openStore(t, destination.Destination{Address: server.URL, Region: "here"}, destination.Secret{}, s3store.Options{})
	if keys, err := listKeys(t.Context(), s, "bucket", s3store.ListOptions{Versions: true}); err != nil || !slices.Equal(keys, []string{"a", "b", "c"}) {
		t.Errorf("the listing is %q, %v", keys, err)
	}
}
