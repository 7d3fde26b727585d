package store

import (
	"cmp"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/atrest"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// encryptWrite converts a write to its stored form if the record must be encrypted. It runs on the writer's
// goroutine, so that many records can be encrypted in parallel. If it succeeds, the caller must free
// the returned buffer or queue the item, whose callback frees the buffer.
func (b *Backend) encryptWrite(it *commit.Item) (*buffer.Buffer, error) {
	r := &it.Store.Record
	label, err := b.labelOfWrite(it.Store)
	if err == nil && label == "" {
		label = b.labelOfReplaced(r)
	}
	if err != nil || label == "" {
		return nil, err
	}
	it.Stored = &segment.Record{Kind: segment.Object, Epoch: it.Store.Epoch, Sums: it.Store.Sums, Record: *r}
	ciphertext, err := b.codec.Encrypt(it.Stored, label)
	if ciphertext != nil {
		done := it.Done
		it.Done = func(dup bool, err error) {
			ciphertext.Free()
			done(dup, err)
		}
	}
	return ciphertext, err
}

// labelOfWrite is like [atrest.Codec.LabelOf], but a new append inherits the encryption label of the content that it
// extends. Clients set the label themselves, so this is the last guard against a plain append to an encrypted object.
func (b *Backend) labelOfWrite(s *wire.Store) (record.Encryption, error) {
	if s.Record.Op != record.OpAppend || s.Repair || !b.dir.MayHold(datadir.EncryptedRecords) {
		return b.codec.LabelOf(&s.Record), nil
	}
	r := s.Record
	_, content, err := contentLabel(b.reader, &r.ID)
	if err == nil {
		err = cmp.Or(r.CheckChunks(content, b.codec.DefaultOf(r.Name.Bucket)), r.Inherit(content))
	}
	return b.codec.LabelOf(&r), err
}

// labelOfReplaced handles a record without an encryption label that may replace a stored form of the same record. It
// returns the label of that stored form, so that a replacement never turns ciphertext into plain text. The record may
// come from a replica that stored it while the bucket had no default key.
func (b *Backend) labelOfReplaced(r *record.Record) (label record.Encryption) {
	hasForms := r.IsCodable() && (b.dir.MayHold(datadir.ShardRecords) || !r.Shard.IsFull()) || b.dir.MayHold(datadir.LossMarkerRecords)
	if !b.dir.MayHold(datadir.EncryptedRecords) || !hasForms {
		return ""
	}
	_ = reader.RetryIfMoved(func() (err error) { // a damaged form must remain replaceable
		label, err = labelAt(b.reader, &r.ID, r.Version)
		return err
	})
	return label
}

// AppendState is like [reads.API.ReplicaState], but also returns the encryption label that an append to the
// object inherits. It needs no key.
//
// Kinds of errors: the same as for Query.
func (b *Backend) AppendState(id foci.ID) (v record.ReplicaState, label record.Encryption, err error) {
	if !b.dir.MayHold(datadir.EncryptedRecords) {
		v, err = b.ReplicaState(id)
		return v, "", err
	}
	if err := b.reader.Enter(); err != nil {
		return v, "", err
	}
	defer b.reader.Leave()
	return contentLabel(b.reader, &id)
}

// contentLabel returns an object's state and the encryption label of its base. If the base has no label, it returns
// the label of the newest append, because appends pass their label on.
func contentLabel(rd *reader.Reader, id *foci.ID) (v record.ReplicaState, label record.Encryption, err error) {
	err = reader.RetryIfMoved(func() (err error) {
		if v, err = rd.ReplicaState(id, false, new(reader.CachedRow)); err != nil || !v.Exists() {
			return err
		}
		if label, err = labelAt(rd, id, v.Base); err == nil && label == "" && v.Newest != v.Base {
			label, err = newestAppendLabel(rd, id, &v)
		}
		return err
	})
	return v, label, err
}

// newestAppendLabel returns the encryption label of the newest append above the base, or zero if there is none.
func newestAppendLabel(rd *reader.Reader, id *foci.ID, v *record.ReplicaState) (record.Encryption, error) {
	at, _, found, err := rd.Locate(id, v.Newest)
	if err == nil && found && at.Entry.Op != record.OpAppend { // a void, which has no encryption label to pass on
		found = false
		err = rd.Index().Versions(id, v.Base, func(p index.Placed) bool {
			if p.Entry.Op == record.OpAppend {
				at, found = p, true
			}
			return !v.Newest.Less(p.Entry.Version.Next())
		})
	}
	if err != nil || !found {
		return "", err
	}
	return labelAt(rd, id, at.Entry.Version)
}

// labelAt returns the encryption label of a stored record, or zero if there is no such record.
func labelAt(rd *reader.Reader, id *foci.ID, v foci.Version) (record.Encryption, error) {
	at, _, found, err := rd.Locate(id, v)
	if err != nil || !found {
		return "", err
	}
	h, err := rd.Header(id, at.Loc)
	if err != nil {
		return "", err
	}
	return atrest.StoredLabel(h)
}
