package mirror

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
)

// syncObject makes a key of an unversioned destination match.
func (k *fociKey) syncObject(ctx context.Context) error {
	p, err := k.stat(ctx, foci.Version{})
	switch {
	case err != nil:
		return err
	case k.isVersioned() || k.src.Settings().Versioning != client.VersioningOff: // The reads have refreshed a layout.
		return errMoved
	case !isLive(p.src) && (!isLive(p.dst) || !k.spec.Delete):
		return nil
	case !isLive(p.dst):
		record, err := k.ledger.read(ctx, k.to.Key, foci.Version{})
		if err != nil {
			return err
		}
		return k.copyObject(ctx, record, nil, client.PutOptions{IfAbsent: true})
	}
	own, record, err := k.objectOwner(ctx, p)
	switch {
	case err != nil || !isLive(p.src) && !k.mayDestroy(own):
		return err
	case !isLive(p.src):
		if _, err := k.session.Delete(ctx, k.to, client.Condition{IfVersion: p.dst.Cursor}); err != nil {
			return orMoved(err)
		}
		return k.ledger.remove(ctx, record)
	case own == nil:
		if same, err := k.sameObject(ctx, p); err != nil || same {
			return err
		}
		return notOwn("another object with this key")
	case own.Source == p.src.Written && own.Size == p.src.Size:
		return nil
	}
	switch newer, err := k.hasNewerCopy(ctx, p, own); {
	case err != nil:
		return err
	case newer:
		return errNewerCopy
	}
	return k.updateObject(ctx, p, record, own)
}

// copyObject copies the source's current content under the condition in o. The own argument is the ledger entry of the
// copy that is replaced, or nil.
func (k *fociKey) copyObject(ctx context.Context, record *page, own *entry, o client.PutOptions) error {
	c, err := k.open(ctx, k.src.Session, k.from, foci.Version{})
	if err != nil {
		return err
	}
	defer c.Close()
	var source client.Encryption
	if source, o.Encryption, err = k.encryption(ctx, c); err != nil {
		if k.skips(err) {
			return nil
		}
		return err
	}
	source.Customer = false // The ledger holds a hash of the content, and so needs the source's master key.
	meta, sum := withTime(&c.info, k.to), sha256.New()
	e := entry{Source: c.info.Written, Size: c.info.Size, MetaSum: sumOf(meta)}
	var entered error
	o.Meta = func() ([]byte, error) {
		e.Sum = sum.Sum(nil)
		entered = k.ledger.write(ctx, record, source, append(record.unsettled(own), e)...)
		return meta, entered
	}
	res, err := k.session.Put(ctx, k.to, io.TeeReader(c, sum), c.info.Size, o)
	if err != nil {
		return cmp.Or(c.failed, entered, orMoved(err))
	}
	e.Written = res.Version
	_ = k.ledger.write(ctx, record, source, e) // Without this entry, the next sync reads the copy to recognize it.
	return nil
}

// attributesOf decodes S3 metadata. It returns nil for any other metadata, which must stay as it is.
func attributesOf(meta []byte) *objmeta.Attributes {
	a := objmeta.Decode(meta)
	if again, err := json.Marshal(a); err != nil || !bytes.Equal(again, meta) {
		return nil
	}
	return a
}

// withTime returns the metadata for a copy of unversioned content. S3 metadata gets the original time.
func withTime(info *client.Info, to foci.Name) []byte {
	a := attributesOf(info.Meta)
	if a == nil {
		return info.Meta
	}
	original := client.Info{Name: to, Written: foci.Version{Time: a.Modified(info).UnixNano()}}
	a.Written, a.Rewrite = 0, nil
	a.KeepAge(&original)
	meta, err := json.Marshal(a)
	if err != nil || len(meta) > foci.MaxMetaLen-objmeta.LineageRoom {
		return info.Meta
	}
	return meta
}

// withoutTime undoes [withTime].
func withoutTime(meta []byte) []byte {
	a := attributesOf(meta)
	if a == nil {
		return meta
	}
	a.Written, a.WrittenFor, a.Rewrite = 0, 0, nil
	plain, _ := json.Marshal(a) // It has just succeeded.
	return plain
}

// sameObject reports whether two unversioned objects are equal except for their times.
func (k *fociKey) sameObject(ctx context.Context, p versionPair) (bool, error) {
	if !bytes.Equal(withoutTime(p.src.Meta), withoutTime(p.dst.Meta)) {
		return false, nil
	}
	return k.sameBytes(ctx, p)
}
