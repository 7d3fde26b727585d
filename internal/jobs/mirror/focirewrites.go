package mirror

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
)

// alias links a rewritten object of the source to its copy in a versioned destination. The copy has the ID of an earlier
// write, so the reads of a [fociKey] present the object under the copy's ID. The zero value renames nothing.
type alias struct {
	source, copy foci.Version
	meta         []byte // meta is the metadata that the copy needs.
	// record is the copy's record in the ledger, and sum is the SHA-256 of the content.
	record *page
	sum    []byte
	// encryption protects the record, which holds a hash of the content.
	encryption client.Encryption
}

// rename gives the source's object the ID of its copy. The version may be nil.
func (a *alias) rename(v *client.ObjectVersion) {
	if v != nil && v.Cursor == a.source && v.Written == a.source {
		v.Cursor, v.Written, v.Meta = a.copy, a.copy, a.meta
	}
}

// sourceID returns the ID under which the source has a version.
func (a *alias) sourceID(id foci.Version) foci.Version {
	if id == a.copy {
		return a.source
	}
	return id
}

// restore returns a version of the source with its own ID.
func (a *alias) restore(v *client.ObjectVersion) *client.ObjectVersion {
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
	// Use k.recorded and not k.owner, because a version that the mirror may merely overwrite has a client's content.
	own, record, err := k.recorded(ctx, dst)
	if err != nil || own == nil || own.Substitute || !own.Source.IsZero() { // Other copies have an ID that the source never had.
		return err
	}
	r, err := k.src.rewritesOf(ctx, k.from.Key)
	if err != nil || !r.covers(dst.Cursor) || !canKeep(dst, &r.Version) {
		return err
	}
	src = &r.Version
	meta, onlyTags := retagged(dst.Meta, src.Meta)
	if !onlyTags {
		if k.dst.Bucket(k.to.Bucket).ObjectLock != nil {
			return nil
		}
		meta = src.Meta
	}
	sum := own.Sum
	if own.Rewrite != src.Cursor {
		if sum, err = k.confirmedSum(ctx, versionPair{src, dst}, own); err != nil || sum == nil {
			return err
		}
	}
	k.alias = alias{source: src.Cursor, copy: dst.Cursor, meta: meta, record: record, sum: sum, encryption: client.Encryption{Key: src.Encryption.Key}}
	return nil
}

// saveAlias enters k.alias in the ledger. The copy must have the source's attributes.
func (k *fociKey) saveAlias(ctx context.Context) error {
	a := &k.alias
	if a.record == nil || a.record.entries[0].Rewrite == a.source {
		return nil
	}
	e := a.record.entries[0]
	e.Rewrite, e.Sum = a.source, a.sum
	return k.ledger.write(ctx, a.record, a.encryption, e)
}

// confirmedSum returns the SHA-256 of the source's content if the copy has the same content, and otherwise nil. It reads the
// copy only if the copy's entry has no sum.
func (k *fociKey) confirmedSum(ctx context.Context, p versionPair, own *entry) ([]byte, error) {
	if len(own.Sum) == 0 {
		return k.commonSum(ctx, p)
	}
	sum, err := k.contentSum(ctx, k.src.Session, k.from, p.src)
	if err != nil || !bytes.Equal(sum, own.Sum) {
		return nil, err
	}
	return sum, nil
}

// minSummed is the smallest size at which the entry of a version gets a sum. Reading a smaller copy costs less than
// writing every entry twice.
const minSummed = 64 << 10

// putContent stores a version whose ledger entry is in the record argument. It adds the sum of unversioned content to
// that entry, so that a later change of tags need not read the copy.
func (k *fociKey) putContent(ctx context.Context, c *fociContent, record *page, o client.PutVersionOptions) (stored bool, err error) {
	unversioned := k.src.Settings().Versioning == client.VersioningOff
	if unversioned && c.info.Size >= minSummed && c.info.Appends == 0 && len(record.entries) > 0 {
		c.sum = sha256.New()
	}
	stored, err = k.session.PutVersion(ctx, k.to, c, c.info.Size, o)
	if stored && c.sum != nil {
		e := record.entries[0]
		e.Sum = c.sum.Sum(nil)
		_ = k.ledger.write(ctx, record, client.Encryption{Key: c.info.Encryption.Key}, e) // The sum only saves a read.
	}
	return stored, err
}

// retagged returns a copy's metadata with the tags and the ACL of the source, which is the only change that object lock
// allows. It reports false if the metadata also differs in anything else, apart from the fields that a rewrite changes.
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
	replace := func() error { return k.copyObject(ctx, record, own, client.PutOptions{IfVersion: p.dst.Cursor}) }
	if !mayBeRewritten(p.src) {
		return replace()
	}
	r, err := k.src.rewritesOf(ctx, k.from.Key)
	if err != nil {
		return err
	}
	p.src = &r.Version
	if !r.covers(own.Source) || !canKeep(p.dst, p.src) {
		return replace()
	}
	sum, err := k.confirmedSum(ctx, p, own)
	if err != nil {
		return err
	}
	if sum == nil {
		return replace()
	}
	return k.redescribe(ctx, p, record, own, sum)
}

// redescribe gives an unversioned copy the metadata of the source, unless the copy has changed. The sum is that of the content.
func (k *fociKey) redescribe(ctx context.Context, p versionPair, record *page, own *entry, sum []byte) error {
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
	e := entry{Source: p.src.Written, Size: p.src.Size, MetaSum: sumOf(meta), Sum: sum, Adopted: own.Adopted}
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

// unsettled returns the entries that must stay while a copy is replaced, because the puts of other runners may still
// take effect. The own argument is the ledger entry of the present copy, or nil.
func (p *page) unsettled(own *entry) []entry {
	entries := slices.Clone(p.entries[max(0, len(p.entries)-maxEntries+2):])
	if own != nil {
		entries = append(slices.DeleteFunc(entries, func(e entry) bool { return e.Source == own.Source }), *own)
	}
	return entries
}
