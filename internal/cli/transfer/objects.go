package transfer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"maps"
	"os"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
)

// Objects is the interface through which a copy accesses the store.
type Objects interface {
	// Put stores a file, or an empty object if f is nil. Metadata from [WithMeta] overrides meta.
	Put(ctx context.Context, name foci.Name, f *os.File, size int64, meta objmeta.Attributes) (int64, error)
	Open(ctx context.Context, name foci.Name) (Content, error)
	// List yields the keys below a prefix, in order. An error with a key concerns only that key. An
	// error without a key ends the listing.
	List(ctx context.Context, bucket, prefix string, withMeta bool) iter.Seq2[Listed, error]
	// Copy stores the content and the metadata of an object under another name.
	Copy(ctx context.Context, from, to foci.Name) (int64, error)
	// Mirror is like Copy, and marks the copy of a large object with the version of its source.
	Mirror(ctx context.Context, from, to foci.Name) (int64, error)
	// Move is like Copy, and then removes the source unless it has changed meanwhile.
	Move(ctx context.Context, from, to foci.Name) (int64, error)
	Remove(ctx context.Context, name foci.Name) error
	// Describe edits the metadata of the version that item describes. It never changes a later version.
	Describe(ctx context.Context, name foci.Name, item *Listed, edit func(*objmeta.Attributes)) error
	// Encryption returns how the version that Open would read is encrypted at rest.
	Encryption(ctx context.Context, name foci.Name) (client.Encryption, error)
	// Check is [Guard.Check].
	Check(ctx context.Context, name foci.Name, actions ...Action) error
	// Current returns a view that reads the current versions, even if this view reads earlier ones.
	Current() Objects
}

// Content is an open object. The caller either reads it or calls Save.
type Content interface {
	io.ReadCloser
	// Listed describes the open version. The result has no Hash.
	Listed() Listed
	// Save writes the content to f and counts it as progress.
	Save(f *os.File) (int64, error)
}

// Listed describes one key of a listing, or an open object.
type Listed struct {
	Key      string
	Size     int64
	Modified time.Time
	Hash     [16]byte // Hash is as in [client.Item]: different hashes do not imply different content.
	Meta     []byte
	Appends  int
	Coded    bool // Coded reports that the object's bucket has erasure coding.

	Version, Written foci.Version // Version and Written are as in [client.Info].
	VersionID        client.VersionID
}

// isFolder reports whether the object is a folder marker: an empty object whose key ends with a slash.
func (l *Listed) isFolder() bool { return l.Size == 0 && strings.HasSuffix(l.Key, "/") }

// ForSession returns an Objects that uses the session s.
func ForSession(s *client.Session) Objects { return WithMeta(s, nil) }

// WithMeta is like [ForSession], but stores meta with each object unless meta is nil.
func WithMeta(s *client.Session, meta []byte) Objects {
	return session{Guard: NewGuard(s), s: s, meta: meta}
}

// WithoutEncryption returns a copy of o whose uploads do not keep the encryption of the objects that they replace. The
// argument o must come from [ForSession] or [WithMeta].
func WithoutEncryption(o Objects) Objects {
	s := o.(session)
	s.noEncrypt = true
	return s
}

// WithSource returns a copy of o that reads the versions that source selects. The argument o must
// come from [ForSession] or [WithMeta].
func WithSource(o Objects, source client.OpenOptions) Objects {
	s := o.(session)
	s.source = source
	return s
}

// GetOptionsFor returns the options that read all of the selected version.
func GetOptionsFor(o client.OpenOptions) client.GetOptions {
	return client.GetOptions{Version: o.Version, VersionID: o.VersionID, At: o.At, Length: -1}
}

type session struct {
	*Guard

	s    *client.Session
	meta []byte // metadata to store; if nil, copies keep the source's

	noEncrypt bool // noEncrypt is as in [ReplaceOptions].

	source client.OpenOptions // the versions that Open, List and Copy read

	progress *Progress // nil if progress is not tracked
}

func (o session) Put(ctx context.Context, n foci.Name, f *os.File, size int64, meta objmeta.Attributes) (int64, error) {
	given := objmeta.Decode(o.meta)
	meta.ContentType = cmp.Or(given.ContentType, meta.ContentType)
	if meta.Metadata == nil {
		meta.Metadata = map[string]string{}
	}
	maps.Copy(meta.Metadata, given.Metadata)
	var encoded []byte
	var err error
	if meta.ContentType != "" || len(meta.Metadata) > 0 {
		if encoded, err = meta.Encode(); err != nil {
			return 0, foci.Errorf(foci.Invalid, "%w", err)
		}
	}
	options, err := ReplaceOptions(ctx, o.s, n, encoded, o.noEncrypt)
	if err != nil {
		return 0, err
	}
	var res client.Result
	switch {
	case f == nil:
		res, err = o.s.Put(ctx, n, strings.NewReader(""), 0, options)
	case o.progress == nil:
		res, err = o.s.Put(ctx, n, f, size, options)
	default:
		counted := o.progress.begin(f, size)
		res, err = o.s.Put(ctx, n, counted.reader(), size, options)
		counted.end(err)
	}
	return res.Size, err
}

func (o session) Open(ctx context.Context, n foci.Name) (Content, error) {
	r, err := o.s.Get(ctx, n, GetOptionsFor(o.source))
	if err != nil {
		return nil, err
	}
	return openObject{r, o.progress, o.isCoded(n.Bucket)}, nil
}

func (o session) isCoded(bucket string) bool { return o.s.Client().Bucket(bucket).Erasure != nil }

type openObject struct {
	*client.Reader
	progress *Progress
	coded    bool
}

func (r openObject) Listed() Listed {
	return Listed{
		Key: r.Name.Key, Size: r.Size, Modified: time.Unix(0, r.Written.Time), Meta: r.Meta, Appends: r.Appends,
		Version: r.Version, Written: r.Written, VersionID: r.VersionID, Coded: r.coded,
	}
}

func (r openObject) Save(f *os.File) (int64, error) {
	if r.progress == nil {
		return r.WriteTo(f)
	}
	counted := r.progress.begin(f, r.Size)
	size, err := r.WriteTo(counted)
	counted.end(err)
	return size, err
}

func (o session) List(ctx context.Context, bucket, prefix string, withMeta bool) iter.Seq2[Listed, error] {
	return func(yield func(Listed, error) bool) {
		coded := o.isCoded(bucket)
		for i, err := range o.s.List(ctx, bucket, client.ListOptions{Prefix: prefix, At: o.source.At, Meta: withMeta}) {
			item := Listed{
				Key: i.Key, Size: i.Size, Modified: i.Modified, Hash: i.Hash, Meta: i.Meta, Appends: i.Appends,
				Version: i.Version, Written: i.Written, VersionID: i.VersionID, Coded: coded,
			}
			if !i.Removed && !yield(item, err) {
				return
			}
		}
	}
}

func (o session) Current() Objects {
	o.source = client.OpenOptions{}
	return o
}

func (o session) Copy(ctx context.Context, from, to foci.Name) (int64, error) {
	return o.copy(ctx, from, to, false)
}

func (o session) Mirror(ctx context.Context, from, to foci.Name) (int64, error) {
	return o.copy(ctx, from, to, true)
}

func (o session) copy(ctx context.Context, from, to foci.Name, marker bool) (int64, error) {
	obj, err := o.s.Open(ctx, from, o.source)
	if err != nil {
		return 0, err
	}
	defer obj.Close()
	if from == to && o.meta == nil {
		want := o.s.Options().Encryption
		current, err := o.s.Stat(ctx, to)
		if err == nil && !want.IsZero() {
			current.Encryption, err = o.s.StoredEncryption(ctx, &current)
		}
		switch {
		case err == nil && current.Written == obj.Info().Written && (want.IsZero() || want == current.Encryption):
			return 0, errSame
		case err != nil && foci.KindOf(err) != foci.NotFound:
			return 0, err
		}
	}
	return o.copyTo(ctx, obj, to, marker)
}

// copyTo copies an open object. If marker is set, the copy of a large object records the version of its source.
func (o session) copyTo(ctx context.Context, obj *client.Object, to foci.Name, marker bool) (int64, error) {
	info := obj.Info()
	meta, err := copiedMeta(info.Meta, o.meta)
	if err != nil {
		return 0, foci.Errorf(foci.Invalid, "%w", err)
	}
	if marker && isLarge(info.Size, o.isCoded(info.Name.Bucket)) {
		marked, err := editMeta(meta, func(a *objmeta.Attributes) { a.CopyOf = info.Written.String() })
		if err == nil { // Otherwise the copy has the source's metadata without the marker.
			meta = marked
		}
	}
	if objmeta.Decode(meta).Tags != "" {
		read := getObjectTagging
		if o.source != (client.OpenOptions{}) {
			read = getVersionTagging
		}
		if err := cmp.Or(o.Check(ctx, info.Name, read), o.Check(ctx, to, putObjectTagging)); err != nil {
			return 0, err
		}
	}
	options, err := ReplaceOptions(ctx, o.s, to, meta, false)
	if err != nil {
		return 0, err
	}
	res, err := obj.CopyTo(ctx, to, options)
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
	size, err := o.copyTo(ctx, obj, to, false)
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

func (o session) Describe(ctx context.Context, n foci.Name, item *Listed, edit func(*objmeta.Attributes)) error {
	if err := o.Check(ctx, n, PutObject); err != nil { // In S3, only a copy onto the same key changes metadata.
		return err
	}
	id := item.VersionID
	if id == client.NullVersion { // The ID null could select content that is written later, so use the exact version.
		id = client.VersionID(item.Version.String())
	}
	unversioned := o.s.Client().Bucket(n.Bucket).Versioning == client.VersioningOff
	_, err := o.s.SetMeta(ctx, n, id, func(old []byte) ([]byte, error) {
		return editMeta(old, func(a *objmeta.Attributes) {
			if edit(a); unversioned { // The object is written again, which must not restart its lifecycle.
				a.KeepAge(&client.Info{Name: n, Written: item.Written})
			}
		})
	})
	return err
}

func (o session) Encryption(ctx context.Context, n foci.Name) (client.Encryption, error) {
	info, err := o.stat(ctx, n)
	if err != nil {
		return client.Encryption{}, err
	}
	return o.s.StoredEncryption(ctx, &info)
}

// stat describes the version that Open would read.
func (o session) stat(ctx context.Context, n foci.Name) (client.Info, error) {
	if o.source == (client.OpenOptions{}) {
		return o.s.Stat(ctx, n)
	}
	obj, err := o.s.Open(ctx, n, o.source)
	if err != nil {
		return client.Info{}, err
	}
	defer obj.Close()
	return obj.Info(), nil
}
