package importer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// source is the store from which an import reads. It is safe for concurrent use.
type source struct {
	store *s3store.Store
	name  string
	lead  atomic.Int64 // lead is the largest observed offset by which the source's clock is ahead of this machine's clock.
	// isMinIO reports that a response has named MinIO as the server.
	isMinIO atomic.Bool
	// isFoci reports that a response has named Foci as the server.
	isFoci atomic.Bool
	// namesAWS reports that a response has named Amazon S3 as the server.
	namesAWS atomic.Bool
}

// isAWS reports whether the source is Amazon S3, possibly behind a proxy.
func (s *source) isAWS() bool { return s.store.IsAWS() || s.namesAWS.Load() }

var (
	errDenied      = errors.New("the source denies access")
	errUnsupported = errors.New("the source does not support the request")
	errChanged     = errors.New("the source lists the object, but does not serve it with the listed ETag and size")
)

// archived is the error code for an object that must be restored before it can be read.
const archived = "InvalidObjectState"

func (s *source) clockLead() time.Duration { return time.Duration(s.lead.Load()) }

func (s *source) buckets(ctx context.Context) (names []string, err error) {
	all, err := s.store.Client.ListBuckets(ctx)
	for _, b := range all {
		names = append(names, b.Name)
	}
	return names, s.store.Explain(err, "list", "", "")
}

// listing selects the entries of a bucket.
type listing struct {
	prefix   string
	versions bool
	pageSize int // pageSize is zero for the store's default.
}

func (s *source) list(ctx context.Context, bucket string, l listing) iter.Seq2[keyed[entry], error] {
	return func(yield func(keyed[entry], error) bool) {
		for o, err := range s.store.List(ctx, bucket, s3store.ListOptions{Prefix: l.prefix, Versions: l.versions, PageSize: l.pageSize}) {
			e := entry{
				id: cmp.Or(o.VersionID, nullID), etag: o.ETag, size: o.Size, marker: o.IsDeleteMarker, latest: o.IsLatest || !l.versions,
				time: max(o.LastModified.UnixMilli(), 1) * int64(time.Millisecond), // Foci has no times before 1970.
			}
			if !yield(keyed[entry]{o.Key, e}, err) {
				return
			}
		}
	}
}

// versionsOf lists one key. The key comes first among the keys that begin with it, but some stores do not sort their
// listings. versionsOf therefore stops only after a full page of other keys.
func (s *source) versionsOf(ctx context.Context, bucket, key string, versions bool) (all []entry, err error) {
	const pageSize = 100
	others := 0
	for v, err := range s.list(ctx, bucket, listing{prefix: key, versions: versions, pageSize: pageSize}) {
		switch {
		case err != nil:
			return nil, err
		case v.key == key:
			all, others = append(all, v.version), 0
		default:
			others++
		}
		if others == pageSize || len(all) > maxVersions {
			break
		}
	}
	return all, nil
}

// send makes a request, and returns a successful response as the store sent it.
func (s *source) send(ctx context.Context, method, bucket, key string, query url.Values, h http.Header) (*http.Response, error) {
	res, err := s.store.Fetch(ctx, method, bucket, key, query, h)
	if foci.KindOf(err) == foci.Denied && s3store.Classify(err) == s3store.Refused && s3store.Code(err) != archived {
		return nil, fmt.Errorf("%w (%s); check the rights of the destination's key pair", errDenied, cmp.Or(s3store.Code(err), "status 403"))
	}
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(res.Header.Get("Server"), "MinIO") {
		s.isMinIO.Store(true)
	}
	if res.Header.Get("Server") == "Foci" {
		s.isFoci.Store(true)
	}
	if res.Header.Get("Server") == "AmazonS3" {
		s.namesAWS.Store(true)
	}
	if date, err := http.ParseTime(res.Header.Get("Date")); err == nil {
		if lead := int64(time.Until(date)); lead > s.lead.Load() {
			s.lead.Store(lead) // The race is harmless, because a concurrent request stores nearly the same value.
		}
	}
	return res, nil
}

// maxDocument limits the size of a setting at the source, in bytes.
const maxDocument = 4 << 20

// document returns a subresource of a bucket or an object. It fails with errUnsupported unless the response has the
// given root element, because some stores ignore a subresource that they do not know. An empty root accepts any text.
func (s *source) document(ctx context.Context, bucket, key string, query url.Values, root string) ([]byte, error) {
	res, err := s.send(ctx, http.MethodGet, bucket, key, query, nil)
	if s3store.IsUnsupported(err) {
		return nil, errUnsupported
	}
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, maxDocument))
	switch got := s3store.RootElement(text); {
	case err != nil:
		return nil, err
	case len(bytes.TrimSpace(text)) == 0:
		return nil, nil
	case root != "" && got != root:
		return nil, errUnsupported
	}
	return text, nil
}

// setting returns a setting of a bucket, or nil if the bucket lacks the setting or the store does not support it.
func (s *source) setting(ctx context.Context, bucket, subresource, root string) ([]byte, error) {
	text, err := s.document(ctx, bucket, "", url.Values{subresource: {""}}, root)
	if errors.Is(err, errUnsupported) || s3store.Classify(err) == s3store.NotFound || isAbsent(err) {
		return nil, nil
	}
	return text, err
}

// isAbsent reports whether an error says that a setting or a lock does not exist. Stores differ in the status and
// the code of such an error.
func isAbsent(err error) bool {
	code := s3store.Code(err)
	isAbout := func(part string) bool { return strings.HasPrefix(code, "NoSuch") && strings.Contains(code, part) }
	return strings.HasSuffix(code, "NotFoundError") || slices.ContainsFunc([]string{"ObjectLock", "LegalHold", "Retention", "Tag"}, isAbout)
}
