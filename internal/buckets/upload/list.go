package upload

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// last is the greatest character that a key can contain.
const last = "\U0010ffff"

// Open yields a bucket's open uploads whose keys begin with prefix, ordered by key and then by ID. It starts after the
// given key. If id is not empty, it starts after the upload that has the given key and that ID.
func (s Store) Open(ctx context.Context, bucket, prefix, key, id string) iter.Seq2[*Upload, error] {
	var from Position
	if key != "" {
		n := foci.Name{Bucket: bucket, Key: key}
		from = Position{n, recordName(n, cmp.Or(id, last)).Key}
	}
	return InKeyOrder(uploads, from,
		func(after string) iter.Seq2[*Upload, error] { return s.openAfter(ctx, bucket, prefix, after) },
		func(u *Upload) Position { return Position{u.Name, recordName(u.Name, u.ID).Key} })
}

// openAfter yields open uploads in the order of their record names.
func (s Store) openAfter(ctx context.Context, bucket, prefix, after string) iter.Seq2[*Upload, error] {
	base := uploads + bucket + "/"
	from, _ := escape(prefix)
	return func(yield func(*Upload, error) bool) {
		for item, err := range s.List(ctx, Reserved, client.ListOptions{Prefix: base + from, After: after, Meta: true}) {
			if err != nil {
				yield(nil, err)
				return
			}
			u, err := s.opened(ctx, bucket, &item, len(base))
			if err != nil {
				yield(nil, err)
				return
			}
			if u != nil && strings.HasPrefix(u.Name.Key, prefix) && !yield(u, nil) {
				return
			}
		}
	}
}

// opened returns the upload that a listed record describes, or nil if the upload has just ended. It
// reads the record only if the key was truncated in the record's name.
func (s Store) opened(ctx context.Context, bucket string, item *client.Item, base int) (*Upload, error) {
	// If the record was removed during the listing, the item has no metadata. requireOpen would then report even a
	// completed upload as open.
	if item.Removed {
		return nil, nil
	}
	key, id, ok := parseRecord(item.Key[base:])
	if !ok {
		return nil, foci.Errorf(foci.Corrupt, "%q is not a valid multipart upload record", foci.Clip(item.Key))
	}
	meta := item.Meta
	if key == "" {
		info, err := s.Stat(ctx, foci.Name{Bucket: Reserved, Key: item.Key})
		if foci.KindOf(err) == foci.NotFound {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		meta = info.Meta
	}
	u := &Upload{ID: id, version: item.Version}
	if err := json.Unmarshal(meta, u); err != nil && key == "" { // An unreadable record must be listed if possible, so that it can be removed.
		return nil, err
	}
	u.Name, u.Began = foci.Name{Bucket: bucket, Key: cmp.Or(key, u.Key)}, cmp.Or(u.Completion.Began, item.Modified)
	if err := s.requireOpen(ctx, u); errors.Is(err, s3err.NoSuchUpload) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return u, nil
}

// PartBytes returns the size of the parts of the uploads in all buckets whose names begin with a prefix.
func (s Store) PartBytes(ctx context.Context, prefix string) (bytes int64, _ error) {
	for item, err := range s.List(ctx, Reserved, client.ListOptions{Prefix: uploads + prefix}) {
		if err != nil {
			return bytes, err
		}
		_, name, _ := strings.Cut(item.Key[len(uploads):], "/")
		_, id, ok := parseRecord(name)
		if !ok {
			continue
		}
		for p, err := range s.Parts(ctx, id, 0) {
			if err != nil {
				return bytes, err
			}
			bytes += p.Size
		}
	}
	return bytes, nil
}
