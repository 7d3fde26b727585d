package mirror

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"hash"
	"io"
	"iter"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// exactID returns the ID that selects exactly one version, even a null version. The zero value selects the
// current version.
func exactID(id foci.Version) client.VersionID {
	if id.IsZero() {
		return ""
	}
	return client.VersionID(id.String())
}

// statVersion returns nil if a quorum has no such version.
func statVersion(ctx context.Context, s *client.Session, n foci.Name, id foci.Version) (*client.ObjectVersion, error) {
	v, err := s.StatVersion(ctx, n, exactID(id))
	if isKind(foci.NotFound, err) {
		return nil, nil
	}
	return &v, err
}

// versionPair is a version on both sides. Either side may be nil.
type versionPair struct{ src, dst *client.ObjectVersion }

// stat reads a version from both sides. It reads the destination first, so that the source's state is never older than
// the destination's.
func (k *fociKey) stat(ctx context.Context, id foci.Version) (p versionPair, err error) {
	if !id.IsZero() && (id == k.alias.source || id == k.alias.copy) {
		return k.statAliased(ctx)
	}
	if p.dst, err = statVersion(ctx, k.session, k.to, id); err == nil {
		p.src, err = statVersion(ctx, k.src.Session, k.from, id)
	}
	k.alias.rename(p.src)
	return p, err
}

func (p versionPair) id() foci.Version {
	if p.src != nil {
		return p.src.Cursor
	}
	return p.dst.Cursor
}

// copiedWritten returns the value that a version's copy has in its field Written. A copy's write time is never before
// the time in its ID. The write time of a version from release 0.3.0 can be earlier, because a gateway's clock chose
// that version's ID.
func copiedWritten(id, written foci.Version) foci.Version {
	if !written.IsZero() && written.Time < id.Time {
		return id
	}
	return written
}

func (p versionPair) sameContent() bool {
	return copiedWritten(p.id(), p.src.Written) == copiedWritten(p.id(), p.dst.Written) && p.src.Size == p.dst.Size && p.src.DeleteMarker == p.dst.DeleteMarker
}

func (p versionPair) sameMeta() bool { return bytes.Equal(p.src.Meta, p.dst.Meta) }

// pairs yields all versions of both sides, newest first. A migrated object may list its current version out of
// order, so a version that seems to be on one side only must be looked up.
func (k *fociKey) pairs(ctx context.Context) iter.Seq2[versionPair, error] {
	return func(yield func(versionPair, error) bool) {
		nextDst, stopDst := iter.Pull2(k.session.Versions(ctx, k.to))
		defer stopDst()
		nextSrc, stopSrc := iter.Pull2(k.src.Session.Versions(ctx, k.from))
		defer stopSrc()
		var failed error
		pull := func(next func() (client.ObjectVersion, error, bool)) *client.ObjectVersion {
			v, err, ok := next()
			if err != nil {
				failed = err
			}
			if !ok {
				return nil
			}
			return &v
		}
		for dst, src := pull(nextDst), pull(nextSrc); failed == nil && (dst != nil || src != nil); {
			k.alias.rename(src)
			p := versionPair{src, dst}
			if src != nil && dst != nil && src.Cursor.Less(dst.Cursor) {
				p.src = nil
			} else if src != nil && dst != nil && dst.Cursor.Less(src.Cursor) {
				p.dst = nil
			}
			if !yield(p, nil) {
				return
			}
			if p.dst != nil {
				dst = pull(nextDst)
			}
			if p.src != nil {
				src = pull(nextSrc)
			}
		}
		if failed != nil {
			yield(versionPair{}, failed)
		}
	}
}

// fociContent reads the content of a version and reports progress.
type fociContent struct {
	*client.Object
	info     client.Info
	r        io.ReadCloser // r is nil until the first read.
	src      *Source
	activity string
	// pay waits for the bandwidth limit. It is nil if the content stays in the source's cluster.
	pay func(n int) error
	// failed is the error of a read. A put would report it as invalid input.
	failed error
	sum    hash.Hash // sum receives the content that is read, unless it is nil.
}

// open opens a version, or the current content if id is zero. It fails with [errMoved] if the version is gone.
func (k *fociKey) open(ctx context.Context, s *client.Session, n foci.Name, id foci.Version) (*fociContent, error) {
	o, err := s.Open(ctx, n, client.OpenOptions{VersionID: exactID(id)})
	if isKind(foci.NotFound, err) {
		return nil, errMoved
	}
	if err != nil {
		return nil, err
	}
	c := &fociContent{Object: o, info: o.Info(), src: k.src, activity: "copying " + foci.Clip(n.Key)}
	c.pay = func(n int) error { return k.src.bandwidth.pay(ctx, n, func() { k.src.Report(c.activity) }) }
	return c, nil
}

func (c *fociContent) Read(b []byte) (int, error) {
	if c.r == nil {
		c.r = c.Range(0, -1)
	}
	c.src.Report(c.activity)
	n, err := c.r.Read(b)
	if c.pay != nil {
		err = cmp.Or(c.pay(n), err)
	}
	if c.sum != nil {
		c.sum.Write(b[:n])
	}
	if err != nil && err != io.EOF {
		c.failed = err
	}
	return n, err
}

func (c *fociContent) Close() error {
	if c.r != nil {
		_ = c.r.Close() // The content was only read.
	}
	return c.Object.Close()
}

// encryption returns the encryption of the content, and that of its copy.
func (k *fociKey) encryption(ctx context.Context, c *fociContent) (source, copied client.Encryption, err error) {
	if source, err = c.ContentEncryption(ctx); err == nil {
		copied, err = k.encryptionFor(ctx, source)
	}
	return source, copied, err
}

// contentSum returns the SHA-256 of a version's content.
func (k *fociKey) contentSum(ctx context.Context, s *client.Session, n foci.Name, v *client.ObjectVersion) ([]byte, error) {
	c, err := k.open(ctx, s, n, v.Cursor)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if c.info.Written != v.Written {
		return nil, errMoved
	}
	c.activity = "comparing " + foci.Clip(n.Key)
	if s == k.src.Session {
		c.pay = nil
	}
	sum := sha256.New()
	_, err = io.Copy(sum, struct{ io.Reader }{c})
	return sum.Sum(nil), err
}

// sameBytes reads and compares the content of both sides.
func (k *fociKey) sameBytes(ctx context.Context, p versionPair) (bool, error) {
	if p.src.Size != p.dst.Size {
		return false, nil
	}
	want, err := k.contentSum(ctx, k.src.Session, k.from, k.alias.restore(p.src))
	if err != nil {
		return false, err
	}
	got, err := k.contentSum(ctx, k.session, k.to, p.dst)
	return bytes.Equal(got, want), err
}

// hasLock reports whether a version of the source can have a lock.
func (k *fociKey) hasLock(v *client.ObjectVersion) bool {
	return !v.DeleteMarker && k.src.Settings().ObjectLock != nil
}

// locks reads the locks of a version, the destination's first.
func (k *fociKey) locks(ctx context.Context, id foci.Version) (src, dst client.ObjectLock, err error) {
	if dst, err = k.session.ObjectLock(ctx, k.to, exactID(id)); err == nil {
		src, err = k.src.Session.ObjectLock(ctx, k.from, exactID(k.alias.sourceID(id)))
	}
	if isKind(foci.NotFound, err) {
		err = errMoved
	}
	return src, dst, err
}

func sameRetention(a, b client.ObjectLock) bool {
	return a.Mode == b.Mode && a.RetainUntil.Equal(b.RetainUntil)
}
