package upload

import (
	"context"
	"iter"
	"strings"

	"github.com/foci-store/foci/client"
)

// All yields the open uploads of all buckets, ordered by bucket.
func (s Store) All(ctx context.Context) iter.Seq2[*Upload, error] {
	return func(yield func(*Upload, error) bool) {
		for item, err := range s.List(ctx, Reserved, client.ListOptions{Prefix: uploads}) {
			var u *Upload
			if err == nil {
				bucket, _, _ := strings.Cut(item.Key[len(uploads):], "/")
				u, err = s.opened(ctx, bucket, &item, min(len(uploads)+len(bucket)+1, len(item.Key)))
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if u != nil && !yield(u, nil) {
				return
			}
		}
	}
}

// Size returns the total size of an upload's parts in bytes.
func (s Store) Size(ctx context.Context, id string) (size int64, err error) {
	for p, err := range s.Parts(ctx, id, 0) {
		if err != nil {
			return 0, err
		}
		size += p.Size
	}
	return size, nil
}

// Abort ends an upload and discards its parts.
func (s Store) Abort(ctx context.Context, u *Upload) error {
	if err := s.End(ctx, u.Name, u.ID); err != nil {
		return err
	}
	return s.Forget(ctx, u.ID)
}
