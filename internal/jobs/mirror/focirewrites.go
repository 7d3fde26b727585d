package mirror

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/objmeta"
)

// alias says that the source's rewritten object has its copy under an earlier ID, in a versioned destination. The reads of
// a [fociKey] present the object under that ID. The zero value renames nothing.
type alias struct {
	source, copy foci.Version
	meta         []byte // meta is the metadata that the copy needs.
}

// rename gives the source's object the ID of its copy. The version may be nil.
func (a alias) rename(v *client.ObjectVersion) {
	if v != nil && v.Cursor == a.source && v.Written == a.source {
		v.Cursor, v.Written, v.Meta = a.copy, a.copy, a.meta
	}
}

// restore returns a version of the source with its own ID.
func (a alias) restore(v *client.ObjectVersion) *client.ObjectVersion {
	original := *v
	if v.Cursor == a.copy {
		original.Cursor, original.Written = a.source, a.source
	}
	return &original
}

// findAlias sets k.alias if the destination's current version has the content of the source's rewritten object.
func (k *fociKey) findAlias(ctx context.Context) error {
	src, err := statVersion(ctx, k.src.Session, k.from, foci.Version{})
	if err != nil || !mayBeRewritten(src) {
		return err
	}
	dst, err := statVersion(ctx, k.session, k.to, foci.Version{})
	if err != nil || !isLive(dst) || dst.Written != dst.Cursor || !dst.Cursor.Less(src.Cursor) {
		return err
	}
	own, _, err := k.recorded(ctx, dst)                                     // A version that the mirror may only overwrite has a client's content.
	if err != nil || own == nil || own.Substitute || !own.Source.IsZero() { // Other copies have an ID that the source never had.
		return err
	}
	r, err := k.src.rewritesOf(ctx, k.from.Key)
	if err != nil || !r.covers(dst.Cursor) || !canKeep(dst, &r.Version) {
		return err
	}
	if meta, ok := retagged(dst.Meta, r.Version.Meta); ok {
		k.alias = alias{source: r.Version.Cursor, copy: dst.Cursor, meta: meta}
	} else if k.dst.Bucket(k.to.Bucket).ObjectLock == nil {
		k.alias = alias{source: r.Version.Cursor, copy: dst.Cursor, meta: r.Version.Meta}
	}
	return nil
}

// retagged returns a copy's metadata with the tags and the ACL of the source, which is the only change that object lock
// allows. It reports false if the metadata differs in more than those and the traces of a rewrite.
func retagged(copied, source []byte) ([]byte, bool) {
	has, want := attributesOf(copied), attributesOf(source)
	if has == nil || want == nil {
		return nil, false
	}
	has.Tags, has.ACL = want.Tags, want.ACL
	meta, err := json.Marshal(has)
	return meta, err == nil && bytes.Equal(withoutTime(meta), withoutTime(source))
}

// canKeep reports whether a copy of an earlier write can serve as the copy of a rewritten object. A rewrite encrypts plain
// content if the bucket has a default encryption.
func canKeep(dst, src *client.ObjectVersion) bool {
	return src.Written == src.Cursor && dst.Size == src.Size && (src.Encryption.IsZero() || !dst.Encryption.IsZero())
}

// statAliased is [fociKey.stat] for the version that k.alias describes.
func (k *fociKey) statAliased(ctx context.Context) (p versionPair, err error) {
	if p.dst, err = statVersion(ctx, k.session, k.to, k.alias.copy); err != nil {
		return p, err
	}
	if p.src, err = statVersion(ctx, k.src.Session, k.from, k.alias.source); err != nil {
		return p, err
	}
	k.alias.rename(p.src)
	if p.dst == nil || p.src == nil || p.src.Cursor != k.alias.copy {
		return versionPair{}, errMoved
	}
	return p, nil
}

// updateObject replaces the mirror's own copy in an unversioned destination. If the copy has the right content, it sends
// only the metadata.
func (k *fociKey) updateObject(ctx context.Context, p versionPair, record *page, own *entry) error {
	if mayBeRewritten(p.src) {
		r, err := k.src.rewritesOf(ctx, k.from.Key)
		if err != nil {
			return err
		}
		if r.covers(own.Source) && canKeep(p.dst, &r.Version) {
			return k.redescribe(ctx, versionPair{&r.Version, p.dst}, record, own)
		}
	}
	return k.copyObject(ctx, record, own, client.PutOptions{IfVersion: p.dst.Cursor})
}

// redescribe gives an unversioned copy the metadata of the source, unless the copy has changed.
func (k *fociKey) redescribe(ctx context.Context, p versionPair, record *page, own *entry) error {
	c, err := k.open(ctx, k.session, k.to, p.dst.Cursor)
	if err != nil {
		return err
	}
	defer c.Close()
	source := objmeta.VersionInfo(k.from.Bucket, p.src)
	meta := withTime(&source, k.to)
	if a := attributesOf(meta); a != nil { // The destination may have rules and mirrors of its own.
		if meta, err = a.EncodeRewrite(ctx, k.session, &c.info); err != nil {
			return err
		}
	}
	e := entry{Source: p.src.Written, Size: p.src.Size, MetaSum: sumOf(meta), Sum: own.Sum, Adopted: own.Adopted}
	encryption := client.Encryption{Key: p.src.Encryption.Key} // The ledger holds a hash of the content.
	if err := k.ledger.write(ctx, record, encryption, append(record.unsettled(own), e)...); err != nil {
		return err
	}
	res, err := c.Redescribe(ctx, client.PutOptions{Meta: client.Meta(meta), IfVersion: p.dst.Cursor})
	if err != nil {
		return orMoved(err)
	}
	e.Written = res.Version
	_ = k.ledger.write(ctx, record, encryption, e) // Without this entry, the next sync reads the copy to recognize it.
	return nil
}

// unsettled returns the entries that must stay while a copy is replaced, because the puts of other runners may still take
// effect. The entry own describes the present copy, or is nil.
func (p *page) unsettled(own *entry) []entry {
	entries := slices.Clone(p.entries[max(0, len(p.entries)-maxEntries+2):])
	if own != nil {
		entries = append(slices.DeleteFunc(entries, func(e entry) bool { return e.Source == own.Source }), *own)
	}
	return entries
}
