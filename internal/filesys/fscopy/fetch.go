package fscopy

import (
	"cmp"
	"context"
	"io"
	"iter"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// Object is the result of reading one object.
type Object struct {
	Key     string
	Data    []byte
	Version foci.Version
	// SealedWith names the master key under which the cluster encrypts the object, or is empty.
	SealedWith string
	// Err is a Corrupt error if no replica has an intact copy, and otherwise nil.
	Err error
}

// Get returns the content and the version of an object. It fails with Corrupt if no replica has an intact copy.
func Get(ctx context.Context, s *client.Session, n foci.Name) ([]byte, foci.Version, error) {
	o, err := GetObject(ctx, s, n)
	return o.Data, o.Version, err
}

// GetObject is like [Get], but returns an Object. It does not set the field Err.
func GetObject(ctx context.Context, s *client.Session, n foci.Name) (Object, error) {
	return usualReads.getObject(ctx, s, n)
}

func (l readLimits) getObject(ctx context.Context, s *client.Session, n foci.Name) (Object, error) {
	o, err := l.get(ctx, s, n)
	if volume.IsDamaged(err) && foci.KindOf(err) != foci.Corrupt {
		err = &foci.Error{Kind: foci.Corrupt, Where: n.String(), Msg: "no replica has an intact copy", Err: foci.Cause(err)}
	}
	return o, err
}

func (l readLimits) get(ctx context.Context, s *client.Session, n foci.Name) (Object, error) {
	o := Object{Key: n.Key}
	r, err := s.Get(ctx, n, client.GetOptions{})
	if err != nil {
		return o, err
	}
	defer func() { _ = r.Close() }() // The object was only read.
	if o.Version, o.SealedWith = r.Version, r.Encryption.Key; r.Size > l.size {
		return o, foci.Errorf(foci.Corrupt, "%v has %d bytes, which is too large for an object of a file system", n, r.Size)
	}
	o.Data = make([]byte, r.Size)
	_, err = io.ReadFull(r, o.Data)
	return o, err
}

// Fetch reads the objects whose keys have a prefix, and calls the each function for one object at a time, in no
// particular order. It skips objects that are removed while it runs.
func Fetch(ctx context.Context, s *client.Session, bucket, prefix string, each func(Object) error) error {
	return usualReads.fetchKeys(ctx, s, bucket, listKeys(ctx, s, bucket, prefix), each)
}

func listKeys(ctx context.Context, s *client.Session, bucket, prefix string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for item, err := range s.List(ctx, bucket, client.ListOptions{Prefix: prefix}) {
			if !yield(item.Key, err) {
				return
			}
		}
	}
}

// fetchKeys is like [Fetch] for a sequence of keys.
func (l readLimits) fetchKeys(ctx context.Context, s *client.Session, bucket string, keys iter.Seq2[string, error], each func(Object) error) error {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(l.objects)
	var mu sync.Mutex
	var listed error
	for key, err := range keys {
		if listed = cmp.Or(err, context.Cause(ctx)); listed != nil {
			break
		}
		eg.Go(func() error {
			o, err := l.getCurrent(ctx, s, foci.Name{Bucket: bucket, Key: key})
			if err != nil && foci.KindOf(err) == foci.NotFound {
				return nil
			}
			if err != nil && foci.KindOf(err) != foci.Corrupt {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			o.Err = err
			return each(o)
		})
	}
	return cmp.Or(eg.Wait(), listed)
}

// getCurrent is like GetObject, but starts again if the object is replaced and compacted during the read.
func (l readLimits) getCurrent(ctx context.Context, s *client.Session, n foci.Name) (o Object, err error) {
	for range 5 {
		if o, err = l.getObject(ctx, s, n); foci.KindOf(err) != foci.Gone {
			break
		}
	}
	return o, err
}
