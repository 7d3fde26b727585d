package transfer

import (
	"context"
	"iter"
	"os"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/reserved"
)

// Objects is the interface through which a copy accesses the store.
type Objects interface {
	Put(ctx context.Context, name foci.Name, f *os.File, size int64) (int64, error)
	Get(ctx context.Context, name foci.Name, w *os.File) (int64, error)
	List(ctx context.Context, bucket, prefix string) iter.Seq2[Listed, error]
	// Copy stores the content and the metadata of an object under another name.
	Copy(ctx context.Context, from, to foci.Name) (int64, error)
	Remove(ctx context.Context, name foci.Name) error
	Meta(ctx context.Context, name foci.Name) ([]byte, error)
}

// Listed is one key of a listing.
type Listed struct {
	Key      string
	Size     int64
	Modified time.Time
	Hash     [16]byte // hash of content and metadata; zero if unknown
}

// ForSession returns an Objects that uses the session s.
func ForSession(s *client.Session) Objects { return session{s: s} }

// WithMeta is like [ForSession], but stores meta with each object unless meta is nil.
func WithMeta(s *client.Session, meta []byte) Objects { return session{s: s, meta: meta} }

// PutOptionsFor returns the options for a put with the given metadata. With nil metadata, the put
// reads the content only once.
func PutOptionsFor(meta []byte) client.PutOptions {
	if meta == nil {
		return client.PutOptions{}
	}
	return client.PutOptions{Meta: client.Meta(meta)}
}

type session struct {
	s    *client.Session
	meta []byte // metadata to store; if nil, uploads get none and copies keep the source's

	progress *Progress // nil if progress is not tracked
}

func (o session) Put(ctx context.Context, n foci.Name, f *os.File, size int64) (int64, error) {
	if o.progress == nil {
		res, err := o.s.Put(ctx, n, f, size, PutOptionsFor(o.meta))
		return res.Size, err
	}
	counted := o.progress.begin(f, size)
	res, err := o.s.Put(ctx, n, counted.reader(), size, PutOptionsFor(o.meta))
	counted.end(err)
	return res.Size, err
}

func (o session) Get(ctx context.Context, n foci.Name, w *os.File) (int64, error) {
	obj, err := o.s.Get(ctx, n, client.GetOptions{Length: -1})
	if err != nil {
		return 0, err
	}
	defer obj.Close()
	if o.progress == nil {
		return obj.WriteTo(w)
	}
	counted := o.progress.begin(w, obj.Size)
	size, err := obj.WriteTo(counted)
	counted.end(err)
	return size, err
}

func (o session) List(ctx context.Context, bucket, prefix string) iter.Seq2[Listed, error] {
	return func(yield func(Listed, error) bool) {
		for item, err := range o.s.List(ctx, bucket, client.ListOptions{Prefix: prefix}) {
			if !yield(Listed{item.Key, item.Size, item.Modified, item.Hash}, err) || err != nil {
				return
			}
		}
	}
}

func (o session) Copy(ctx context.Context, from, to foci.Name) (int64, error) {
	obj, err := o.s.Get(ctx, from, client.GetOptions{Length: -1})
	if err != nil {
		return 0, err
	}
	defer obj.Close()
	meta := reserved.CopiedMeta(obj.Meta)
	if o.meta != nil {
		meta = o.meta
	}
	res, err := o.s.Put(ctx, to, obj, obj.Size, PutOptionsFor(meta))
	if err == nil && o.progress != nil {
		o.progress.begin(nil, res.Size).reach(res.Size)
	}
	return res.Size, err
}

func (o session) Remove(ctx context.Context, n foci.Name) error {
	_, err := o.s.Remove(ctx, n)
	return err
}

func (o session) Meta(ctx context.Context, n foci.Name) ([]byte, error) {
	info, err := o.s.Stat(ctx, n)
	return info.Meta, err
}
