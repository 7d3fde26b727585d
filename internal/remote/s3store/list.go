package s3store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"net/url"
	"slices"

	"github.com/minio/minio-go/v7"
)

// ListOptions selects the entries of a listing.
type ListOptions struct {
	Prefix string
	After  string // After skips the keys up to and including this key, with all their versions.
	// Versions lists all versions and delete markers. The versions of a key arrive newest first.
	Versions bool
	// Folders lists only one level. Each deeper key is replaced by its prefix up to the next slash. Such a prefix is an
	// entry that has only a key, and it arrives after the objects of its page.
	Folders bool
	// PageSize is the number of entries to request at a time. The default is the store's, usually 1,000.
	PageSize int
}

// List yields the entries of a bucket in the store's order. It holds one page in memory.
//
// The sequence ends without an error only if the store has marked a page as the last one. A listing that fails,
// is canceled or makes no progress yields an error as its last element. An empty page does not end a listing.
func (s *Store) List(ctx context.Context, bucket string, o ListOptions) iter.Seq2[minio.ObjectInfo, error] {
	return func(yield func(minio.ObjectInfo, error) bool) {
		options := minio.ListObjectsOptions{
			Prefix: o.Prefix, StartAfter: o.After, WithVersions: o.Versions, Recursive: !o.Folders, MaxKeys: o.PageSize, FetchOwner: new(false),
		}
		for {
			p := new(pager)
			more, err := s.listPages(ctx, bucket, options, p, yield)
			switch {
			case !more || err == nil && p.complete:
				return
			case err != nil || p.restartAfter == "":
				yield(minio.ObjectInfo{}, s.Explain(cmp.Or(err, ctx.Err(), errIncomplete), "list", bucket, ""))
				return
			}
			options.StartAfter = p.restartAfter
		}
	}
}

// listPages runs one listing of minio-go. It sets its result named more to false if yield has ended the listing.
func (s *Store) listPages(ctx context.Context, bucket string, o minio.ListObjectsOptions, p *pager, yield func(minio.ObjectInfo, error) bool) (more bool, err error) {
	ctx, p.stop = context.WithCancel(context.WithValue(ctx, pagerKey{}, p))
	defer p.stop()
	var page []minio.ObjectInfo
	for entry := range s.Client.ListObjectsIter(ctx, bucket, o) {
		if entry.Err != nil {
			if p.restartAfter != "" && errors.Is(entry.Err, context.Canceled) {
				break
			}
			return true, entry.Err
		}
		if page = append(page, entry); len(page) < p.versions {
			continue
		}
		for _, entry := range interleaved(page) {
			if !yield(entry, nil) {
				return false, nil
			}
		}
		page, p.versions = page[:0], 0 // The folders of the page follow, and need no sorting.
	}
	if len(page) > 0 {
		return true, errIncomplete
	}
	return true, nil
}

// interleaved puts the delete markers of a page between its versions. Versity's gateway and some releases of MinIO list
// the two kinds separately. Any other page keeps its order, because the store's order is more reliable than the timestamps.
func interleaved(page []minio.ObjectInfo) []minio.ObjectInfo {
	isFirstKind := func(e minio.ObjectInfo) bool { return e.IsDeleteMarker == page[0].IsDeleteMarker }
	end := slices.IndexFunc(page, func(e minio.ObjectInfo) bool { return !isFirstKind(e) })
	if end < 0 {
		return page
	}
	first, second := page[:end], page[end:]
	byKey := func(a, b minio.ObjectInfo) int { return cmp.Compare(a.Key, b.Key) }
	if slices.ContainsFunc(second, isFirstKind) || !slices.IsSortedFunc(first, byKey) || !slices.IsSortedFunc(second, byKey) {
		return page
	}
	merged := make([]minio.ObjectInfo, 0, len(page))
	for len(first) > 0 && len(second) > 0 {
		from := &first
		if precedes(&second[0], &first[0]) {
			from = &second
		}
		merged = append(merged, (*from)[0])
		*from = (*from)[1:]
	}
	return append(append(merged, first...), second...)
}

// precedes reports whether a must come before b in a listing of versions.
func precedes(a, b *minio.ObjectInfo) bool {
	switch {
	case a.Key != b.Key:
		return a.Key < b.Key
	case a.IsLatest != b.IsLatest:
		return a.IsLatest
	}
	return a.LastModified.After(b.LastModified)
}

var (
	errIncomplete = errors.New("the listing ended before its last page")
	errNotListing = errors.New("the response is not a page of a listing")
	errNoProgress = errors.New("the listing is truncated, but the store names no new position at which to continue")
)

// pager validates the pages of one listing. The transport finds it in the request's context, and calls it on the
// goroutine of the listing.
type pager struct {
	stop     context.CancelFunc // stop ends minio-go's listing after the current page.
	complete bool               // complete reports whether the latest page is the last one.
	versions int                // versions is the number of versions and delete markers in the latest page.
	// restartAfter is the key after which a new listing must continue, or empty.
	restartAfter string
}

type pagerKey struct{}

// accept validates the page that the store returned for a query.
func (p *pager) accept(root string, page []byte, query url.Values) error {
	truncated := element(page, "IsTruncated")
	if root != "ListBucketResult" && root != "ListVersionsResult" && root != "ListObjectVersionsResult" || truncated != "true" && truncated != "false" {
		return errNotListing
	}
	if query.Has("versions") && root == "ListBucketResult" { // The store has ignored the parameter.
		return minio.ErrorResponse{StatusCode: 501, Code: "NotImplemented", Message: "the store cannot list versions"}
	}
	if query.Has("versions") {
		p.versions = bytes.Count(page, []byte("</Version>")) + bytes.Count(page, []byte("</DeleteMarker>"))
	}
	if p.complete = truncated == "false"; p.complete {
		return nil
	}
	if !query.Has("versions") {
		if next := element(page, "NextContinuationToken"); next == "" || next == query.Get("continuation-token") {
			return errNoProgress
		}
		return nil
	}
	key, version := element(page, "NextKeyMarker"), element(page, "NextVersionIdMarker")
	if element(page, "EncodingType") == "url" {
		key, _ = url.QueryUnescape(key) // A malformed marker counts as missing.
	}
	if key == "" || key == query.Get("key-marker") && version == query.Get("version-id-marker") {
		return errNoProgress
	}
	if version == "" && query.Get("version-id-marker") != "" {
		// Start a new listing. minio-go would combine the new key marker with the version ID of an earlier page, which
		// can skip versions.
		p.restartAfter = key
		p.stop()
	}
	return nil
}
