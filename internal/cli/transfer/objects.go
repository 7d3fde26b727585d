package transfer

import (
	"context"
	"errors"
	"io"
	"iter"
	"os"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Objects is the interface through which a copy accesses the store.
type Objects interface {
	Put(ctx context.Context, name foci.Name, f *os.File, size int64) (int64, error)
	Get(ctx context.Context, name foci.Name, w *os.File) (int64, error)
	// List yields the keys below a prefix, in order. An error with a key concerns only that key. An
	// error without a key ends the listing.
	List(ctx context.Context, bucket, prefix string) iter.Seq2[Listed, error]
	// Copy stores the content and the metadata of an object under another name.
	Copy(ctx context.Context, from, to foci.Name) (int64, error)
	// Move is like Copy, and then removes the source unless it has changed meanwhile.
	Move(ctx context.Context, from, to foci.Name) (int64, error)
	Remove(ctx context.Context, name foci.Name) error
	Meta(ctx context.Context, name foci.Name) ([]byte, error)
	// Encryption returns how the current version of an object is encrypted at rest.
	Encryption(ctx context.Context, name foci.Name) (client.Encryption, error)
	// Read returns the metadata and up to foci.MaxPayload+1 bytes of content.
	Read(ctx context.Context, name foci.Name) (content, meta []byte, err error)
	// Current returns a view that reads the current versions, even if this view reads earlier ones.
	Current() Objects
}

// Listed is one key of a listing.
type Listed struct {
	Key      string
	Size     int64
	Modified time.Time
	Hash     [16]byte // hash of content and metadata; zero if unknown
	// Versioned reports that the entry is from a versioned bucket or from an earlier time. Its Hash is
	// then missing or specific to one version, so different hashes do not imply different content.
	Versioned bool
}

// ForSession returns an Objects that uses the session s.
func ForSession(s *client.Session) Objects { return session{s: s} }

// WithMeta is like [ForSession], but stores meta with each object unless meta is nil.
func WithMeta(s *client.Session, meta []byte) Objects { return session{s: s, meta: meta} }

// WithSource returns a copy of o that reads the versions that source selects. The argument o must
// come from [ForSession] or [WithMeta].
func WithSource(o Objects, source client.OpenOptions) Objects {
	s := o.(session)
	s.source = source
	return s
}

// PutOptionsFor returns the options for a put with the given metadata. With nil metadata, the put
// reads the content only once.
func PutOptionsFor(meta []byte) client.PutOptions {
	if meta == nil {
		return client.PutOptions{}
	}
	return client.PutOptions{Meta: client.Meta(meta)}
}

// GetOptionsFor returns the options that read all of the selected version.
func GetOptionsFor(o client.OpenOptions) client.GetOptions {
	return client.GetOptions{Version: o.Version, VersionID: o.VersionID, At: o.At, Length: -1}
}

type session struct {
	s    *client.Session
	meta []byte // metadata to store; if nil, uploads get none and copies keep the source's

	source client.OpenOptions // the versions that Get, List and Copy read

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
	obj, err := o.s.Get(ctx, n, GetOptionsFor(o.source))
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
		versioned := !o.source.At.IsZero() || o.s.Client().Bucket(bucket).Versioning != client.VersioningOff
		for item, err := range o.s.List(ctx, bucket, client.ListOptions{Prefix: prefix, At: o.source.At}) {
			if !yield(Listed{item.Key, item.Size, item.Modified, item.Hash, versioned}, err) {
				return
			}
		}
	}
}

func (o session) Read(ctx context.Context, n foci.Name) (content, meta []byte, err error) {
	obj, err := o.s.Get(ctx, n, GetOptionsFor(o.source))
	if err != nil {
		return nil, nil, err
	}
	defer obj.Close()
	content, err = io.ReadAll(io.LimitReader(obj, foci.MaxPayload+1))
	return content, obj.Meta, err
}

func (o session) Current() Objects {
	o.source = client.OpenOptions{}
	return o
}

func (o session) Copy(ctx context.Context, from, to foci.Name) (int64, error) {
	obj, err := o.s.Open(ctx, from, o.source)
	if err != nil {
		return 0, err
	}
	defer obj.Close()
	if from == to && o.meta == nil {
		want := o.s.Options().Encryption
		switch current, err := o.s.Stat(ctx, to); {
		case err == nil && current.Written == obj.Info().Written && (want.IsZero() || want == current.Encryption):
			return 0, errSame
		case err != nil && foci.KindOf(err) != foci.NotFound:
			return 0, err
		}
	}
	return o.copyTo(ctx, obj, to)
}

func (o session) copyTo(ctx context.Context, obj *client.Object, to foci.Name) (int64, error) {
	res, err := obj.CopyTo(ctx, to, PutOptionsFor(o.meta))
	if err == nil && o.progress != nil {
		o.progress.begin(nil, res.Size).reach(res.Size)
	}
	return res.Size, err
}

func (o session) Move(ctx context.Context, from, to foci.Name) (int64, error) {
	obj, err := o.s.Open(ctx, from, client.OpenOptions{})
	if err != nil {
		return 0, err
	}
	defer obj.Close()
	size, err := o.copyTo(ctx, obj, to)
	if err != nil {
		return 0, err
	}
	return size, removeMoved(ctx, obj, to)
}

// removeMoved removes an object that was copied to another name, unless the object has changed. It
// repeats the removal after a transient error, because repeating the whole move would fail if the
// first removal took effect.
func removeMoved(ctx context.Context, obj *client.Object, to foci.Name) (err error) {
	for range maxAttempts {
		if _, err = obj.RemoveIfUnchanged(ctx); !isTransient(err) {
			break
		}
	}
	var found foci.Found
	switch {
	case !errors.As(err, &found):
		return err
	case found.Version.IsZero(): // The source is already removed.
		return nil
	}
	return &foci.Error{
		Kind: foci.PreconditionFailed, Op: "mv", Where: quoted(obj.Info().Name.String()),
		Msg: "the object changed during the move, so it was not removed, and " + quoted(to.String()) + " has its earlier content",
		Fix: "run the command again to move the new content",
	}
}

func (o session) Remove(ctx context.Context, n foci.Name) error {
	_, err := o.s.Remove(ctx, n)
	return err
}

func (o session) Meta(ctx context.Context, n foci.Name) ([]byte, error) {
	info, err := o.s.Stat(ctx, n)
	return info.Meta, err
}

func (o session) Encryption(ctx context.Context, n foci.Name) (client.Encryption, error) {
	info, err := o.s.Stat(ctx, n)
	return info.Encryption, err
}
