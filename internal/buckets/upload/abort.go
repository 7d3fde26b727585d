package upload

import (
	"context"
	"errors"
	"iter"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// All yields the open uploads of all buckets, ordered by bucket.
func (s Store) All(ctx context.Context) iter.Seq2[*Upload, error] {
	return func(yield func(*Upload, error) bool) {
		for item, err := range s.List(ctx, Reserved, client.ListOptions{Prefix: uploads, Meta: true}) {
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

// Abort cancels an upload and discards its parts. It does nothing if the upload has ended.
func (s Store) Abort(ctx context.Context, u *Upload) error {
	if err := s.Cancel(ctx, u); errors.Is(err, s3err.NoSuchUpload) {
		return nil
	} else if err != nil {
		return err
	}
	return s.Discard(ctx, u.Name, u.ID, nil)
}

// Discard removes the part records of an ended upload to n. It frees the content of the parts whose record keys are not
// in the keep argument. It is safe if another server is completing the upload: that completion either keeps its parts
// or fails. After an error, the nodes free the remaining parts when they expire.
func (s Store) Discard(ctx context.Context, n foci.Name, id string, keep map[string]bool) error {
	ended, err := s.UploadWithID(n, id)
	if err != nil {
		return err
	}
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(removesAtOnce)
	release := func(key, fields string) error {
		p, err := parsePart(fields)
		if err != nil {
			return err
		}
		if err := ended.ReleaseSources(ctx, p.Part); err != nil {
			return err
		}
		if keep[key] {
			return nil
		}
		return s.Release(ctx, n, p.Part)
	}
	for item, err := range s.List(ctx, Reserved, client.ListOptions{Prefix: parts + id}) {
		if err != nil {
			eg.Go(func() error { return err })
			break
		}
		eg.Go(func() error {
			if fields, isPart := strings.CutPrefix(item.Key, parts+id+"/"); isPart { // The other records are pointers.
				if err := release(item.Key, fields); err != nil {
					return err
				}
			}
			_, err := s.Remove(ctx, foci.Name{Bucket: Reserved, Key: item.Key})
			return err
		})
	}
	return eg.Wait()
}

// maxRemovedUploads limits the uploads that RemoveBucket holds in memory.
const maxRemovedUploads = 10_000

// RemoveBucket calls [client.Client.RemoveBucket], and returns the uploads that the removal aborted. The caller should
// pass them to [Store.DiscardAll]. The nodes free the parts of any other upload when they expire.
func (s Store) RemoveBucket(ctx context.Context, bucket string, o client.BucketOptions) (aborted []*Upload, err error) {
	// While a bucket is being created, its removal only cancels the creation.
	if !o.DryRun && !s.Client().Bucket(bucket).Creating {
		for u, err := range s.Open(ctx, bucket, "", "", "") {
			if err != nil || len(aborted) == maxRemovedUploads {
				break // The removal lists the uploads too, and reports the error.
			}
			aborted = append(aborted, &Upload{Name: u.Name, ID: u.ID})
		}
	}
	if err := s.Client().RemoveBucket(ctx, bucket, o); err != nil {
		return nil, err
	}
	return aborted, nil
}

// discardsAtOnce limits the uploads whose parts are freed concurrently.
const discardsAtOnce = 16

// DiscardAll frees all parts of ended uploads.
func (s Store) DiscardAll(ctx context.Context, ended []*Upload) error {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(discardsAtOnce)
	for _, u := range ended {
		eg.Go(func() error { return s.Discard(ctx, u.Name, u.ID, nil) })
	}
	return eg.Wait()
}
