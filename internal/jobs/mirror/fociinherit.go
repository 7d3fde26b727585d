package mirror

import (
	"bytes"
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// owner is like [fociKey.recorded], and also returns an empty entry for a version that the mirror may overwrite.
func (k *fociKey) owner(ctx context.Context, v *client.ObjectVersion) (*entry, *page, error) {
	own, record, err := k.recorded(ctx, v)
	if err == nil && own == nil && k.spec.claims(max(v.Cursor.Time, v.Written.Time)) {
		own = &entry{}
	}
	return own, record, err
}

// mayDestroy reports whether the mirror may delete a copy or weaken its lock. The entry is nil for data that the mirror
// does not own.
func (k *fociKey) mayDestroy(own *entry) bool {
	return own != nil && (!own.Adopted || !k.spec.sparesAdopted())
}

// inheritVersion handles a version that is equal on both sides. If the mirror inherits the destination's version,
// inheritVersion adds it to the ledger.
func (k *fociKey) inheritVersion(ctx context.Context, p versionPair) error {
	if !k.spec.inherits(p.src.Cursor.Time) {
		return nil
	}
	record, err := k.ledger.read(ctx, k.to.Key, p.dst.Cursor)
	if err != nil || len(record.entries) > 0 {
		return err
	}
	return k.ledger.write(ctx, record, client.Encryption{}, entry{Adopted: true})
}

// objectOwner is [fociKey.owner] for the object in an unversioned destination. It inherits the object if the mirror's
// settings allow that. If the object is about to change, objectOwner makes sure that a condition can match
// p.dst.Cursor.
func (k *fociKey) objectOwner(ctx context.Context, p versionPair) (*entry, *page, error) {
	own, record, err := k.owner(ctx, p.dst)
	if err != nil || !k.spec.mayHaveInherited() {
		return own, record, err
	}
	if own == nil && isLive(p.src) {
		if own, err = k.inheritObject(ctx, p, record); err != nil {
			return nil, nil, err
		}
	}
	deletes := !isLive(p.src) && k.mayDestroy(own)
	replaces := isLive(p.src) && own != nil && own.Source != p.src.Written
	if deletes || replaces {
		err = k.joinAppends(ctx, p.dst)
	}
	return own, record, err
}

// inheritObject returns the entry for an object that the mirror did not write, or nil if the object must stay.
func (k *fociKey) inheritObject(ctx context.Context, p versionPair, record *page) (*entry, error) {
	if k.spec.inherits(p.src.Written.Time) && bytes.Equal(withoutTime(p.src.Meta), withoutTime(p.dst.Meta)) {
		sum, err := k.commonSum(ctx, p)
		if err != nil {
			return nil, err
		}
		if sum != nil {
			e := entryOf(p, sum)
			e.Adopted = true
			return &e, k.ledger.write(ctx, record, client.Encryption{Key: p.src.Encryption.Key}, e)
		}
	}
	if k.spec.replaces(p.dst.Written.Time) {
		return &entry{}, nil
	}
	return nil, nil
}

// entryOf returns the entry for an unversioned object that both sides have. The sum is that of its content.
func entryOf(p versionPair, sum []byte) entry {
	return entry{Source: p.src.Written, Written: p.dst.Written, Size: p.dst.Size, MetaSum: sumOf(p.dst.Meta), Sum: sum}
}

// commonSum returns the SHA-256 of the content of both sides, or nil if their content differs.
func (k *fociKey) commonSum(ctx context.Context, p versionPair) ([]byte, error) {
	if p.src.Size != p.dst.Size {
		return nil, nil
	}
	want, err := k.contentSum(ctx, k.src.Session, k.from, p.src)
	if err != nil {
		return nil, err
	}
	got, err := k.contentSum(ctx, k.session, k.to, p.dst)
	if err != nil || !bytes.Equal(got, want) {
		return nil, err
	}
	return got, nil
}

// joinAppends stores an unversioned object of the destination again if a client has appended to it, and updates v. No
// conditional write can match an object with appends.
func (k *fociKey) joinAppends(ctx context.Context, v *client.ObjectVersion) error {
	info, err := k.session.Stat(ctx, k.to)
	if err == nil && info.Appends > 0 {
		var joined client.ObjectVersion
		joined, err = k.session.SetMeta(ctx, k.to, exactID(v.Cursor), func(meta []byte) ([]byte, error) { return meta, nil })
		v.Cursor, v.Written = joined.Cursor, joined.Written
	}
	if isKind(foci.NotFound, err) {
		return errMoved
	}
	return err
}
