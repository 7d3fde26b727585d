package store

import (
	"cmp"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/envelope"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Keys gives a backend the data keys for encryption at rest. Its methods must not block.
type Keys interface {
	// DefaultOf returns the name of the key for a bucket's unmarked records, or "" if there is none.
	DefaultOf(bucket string) string
	// Current returns the data key for new records that are marked with the given name.
	Current(name string) (envelope.Key, error)
	// ByID returns the secret of the data key with which a record was stored.
	ByID(id envelope.KeyID) ([]byte, error)
}

// ErrNoKey is wrapped by the NotReady error of a read or write that needs an unavailable key.
var ErrNoKey = errors.New("cannot use the encryption key")

// noKeys implements Keys for a backend that has no keys.
type noKeys struct{}

var errNoKeys = errors.New("no keys are configured")

func (noKeys) DefaultOf(string) string              { return "" }
func (noKeys) Current(string) (envelope.Key, error) { return envelope.Key{}, errNoKeys }
func (noKeys) ByID(envelope.KeyID) ([]byte, error)  { return nil, errNoKeys }

// noKey returns the error for an unavailable key. Its kind makes the requester try another replica,
// and never suggests that the record is damaged or absent.
func noKey(name string, cause error) error {
	return foci.Errorf(foci.NotReady, "%w %q: %s", ErrNoKey, foci.Clip(name), cause.Error())
}

// The log's checksums and the envelope's tags must cover the same blocks, and a head must have room for
// any envelope. A payload must have room for a tag behind it.
var (
	_ *[segment.Block]byte = (*[envelope.Block]byte)(nil)
	_ [segment.MaxExtension - envelope.MaxSize]struct{}
	_ [segment.Slack - envelope.TagSize]struct{}
)

// markOf returns the mark under which a record is stored. The salt of its hash stays in the record's own mark.
func (rd *reader) markOf(r *record.Record) record.Encryption {
	mark := r.Encryption
	if mark == "" || mark.FollowsDefault() {
		mark = cmp.Or(record.EncryptWith(rd.keys.DefaultOf(r.Name.Bucket)), mark)
	}
	if mark == "" || !r.HoldsContent() {
		return ""
	}
	return mark
}

// encrypt turns rec into its stored form under the given mark, which must not be zero. It replaces
// rec's metadata and payload, and does not modify the caller's memory, which other replicas in this
// process may share. The caller must free the returned buffer once rec is in the log.
func (rd *reader) encrypt(rec *segment.Record, mark record.Encryption) (*buffer.Buffer, error) {
	if rec.Encrypted = true; mark.IsCustomer() {
		rec.Extension = envelope.ForCustomer()
		return nil, nil
	}
	key, err := rd.keys.Current(mark.Key())
	if err != nil {
		return nil, noKey(mark.Key(), err)
	}
	var c *envelope.Cipher
	if rec.Extension, c, err = envelope.Seal(&rec.Record, &key); err != nil || envelope.Blocks(&rec.Entry) == 0 {
		return nil, err
	}
	out := buffer.New(len(rec.Payload))
	rec.Sums = make([]uint32, envelope.Blocks(&rec.Entry))
	for n := range rec.Sums {
		from, to := n*envelope.Block, min((n+1)*envelope.Block, len(rec.Payload))
		c.SealBlock(out.B[from:to], n, rec.Payload[from:to])
		rec.Sums[n] = segment.Checksum(out.B[from:to]) // while the block is in the CPU cache
	}
	rec.Payload = out.B
	return out, nil
}

// encryptWrite converts a write to its stored form if the record must be encrypted. It runs on the writer's
// goroutine, so that many records can be encrypted in parallel. If it succeeds, the caller must free
// it.ciphertext or queue the item.
func (b *Backend) encryptWrite(it *item) error {
	r := &it.store.Record
	mark, err := b.markOfWrite(it.store)
	if err == nil && mark == "" {
		mark = b.markOfReplaced(r)
	}
	if err != nil || mark == "" {
		return err
	}
	it.stored = &segment.Record{Kind: segment.Object, Epoch: it.store.Epoch, Sums: it.store.Sums, Record: *r}
	if it.ciphertext, err = b.encrypt(it.stored, mark); it.ciphertext != nil {
		done, ciphertext := it.done, it.ciphertext
		it.done = func(dup bool, err error) {
			ciphertext.Free()
			done(dup, err)
		}
	}
	return err
}

// markOfWrite is like markOf, but a new append inherits the mark of the content that it extends. A current
// client sets that mark itself, but an older client does not.
func (b *Backend) markOfWrite(s *wire.Store) (record.Encryption, error) {
	if s.Record.Op != record.OpAppend || s.Repair || !b.dir.identity.Load().Encrypted {
		return b.markOf(&s.Record), nil
	}
	r := s.Record
	_, content, err := b.contentMark(&r.ID)
	if err == nil {
		err = cmp.Or(r.CheckChunks(content, b.keys.DefaultOf(r.Name.Bucket)), r.Inherit(content))
	}
	return b.markOf(&r), err
}

// markOfReplaced returns the mark of the stored form that an unmarked record may replace, so that a
// replacement never turns ciphertext into plain text. The record may come from a replica that stored it
// while the bucket had no default key.
func (b *Backend) markOfReplaced(r *record.Record) (mark record.Encryption) {
	if id := b.dir.identity.Load(); !id.Encrypted || !r.IsCodable() || !id.Shards && r.Shard.IsFull() {
		return ""
	}
	_ = retryIfMoved(func() (err error) { // a damaged form must remain replaceable
		mark, err = b.markAt(&r.ID, r.Version)
		return err
	})
	return mark
}

// AppendState is like [Backend.ReplicaState], but also returns the encryption mark that an append to the
// object inherits. It needs no key.
//
// Kinds of errors: the same as for Query.
func (b *Backend) AppendState(id foci.ID) (v record.ReplicaState, mark record.Encryption, err error) {
	if !b.dir.identity.Load().Encrypted {
		v, err = b.ReplicaState(id)
		return v, "", err
	}
	if err := b.enterUse(); err != nil {
		return v, "", err
	}
	defer b.leaveUse()
	return b.contentMark(&id)
}

// contentMark returns an object's state and the mark of its base. If the base has no mark, it returns
// the mark of the newest append, because appends pass their mark on.
func (rd *reader) contentMark(id *foci.ID) (v record.ReplicaState, mark record.Encryption, err error) {
	err = retryIfMoved(func() (err error) {
		if v, err = rd.replicaState(id, false, new(cachedRow)); err != nil || !v.Exists() {
			return err
		}
		if mark, err = rd.markAt(id, v.Base); err == nil && mark == "" && v.Newest != v.Base {
			mark, err = rd.newestAppendMark(id, &v)
		}
		return err
	})
	return v, mark, err
}

// newestAppendMark returns the mark of the newest append above the base, or zero if there is none.
func (rd *reader) newestAppendMark(id *foci.ID, v *record.ReplicaState) (record.Encryption, error) {
	at, _, found, err := rd.locate(id, v.Newest)
	if err == nil && found && at.Entry.Op != record.OpAppend { // a void, which has no mark to pass on
		found = false
		err = rd.index.Versions(id, v.Base, func(p index.Placed) bool {
			if p.Entry.Op == record.OpAppend {
				at, found = p, true
			}
			return !v.Newest.Less(p.Entry.Version.Next())
		})
	}
	if err != nil || !found {
		return "", err
	}
	return rd.markAt(id, at.Entry.Version)
}

// markAt returns the mark of a stored record, or zero if there is no such record.
func (rd *reader) markAt(id *foci.ID, v foci.Version) (record.Encryption, error) {
	at, _, found, err := rd.locate(id, v)
	if err != nil || !found {
		return "", err
	}
	h, err := rd.head(id, at.Loc)
	if err != nil {
		return "", err
	}
	return storedMark(h)
}

// storedMark returns the mark with which a record was stored, without its salt.
func storedMark(h *segment.Head) (record.Encryption, error) {
	if !h.Encrypted {
		return "", nil
	}
	e, err := envelope.Parse(h.Extension, &h.Entry)
	return e.Mark, err
}

// decryptHead sets the mark of a record that was read from the log, and decrypts its metadata. It
// returns the cipher for the payload, or nil if the payload is stored as it is. Every head that leaves
// the backend with its complete metadata must pass through decryptHead exactly once.
func (rd *reader) decryptHead(h *segment.Head) (*envelope.Cipher, error) {
	if !h.Encrypted {
		return nil, nil
	}
	e, err := envelope.Parse(h.Extension, &h.Entry)
	if h.Encryption = e.Mark; err != nil || e.Mark.IsCustomer() {
		return nil, err
	}
	secret, err := rd.keys.ByID(e.KeyID)
	if err != nil {
		return nil, noKey(e.Mark.Key(), err)
	}
	c, err := e.Open(&h.Record.Record, secret)
	if envelope.Blocks(&h.Entry) == 0 {
		return nil, err
	}
	return c, err
}

// decrypt is like decryptHead for a record that was read with its payload.
func (rd *reader) decrypt(h *segment.Head) error {
	c, err := rd.decryptHead(h)
	if c == nil {
		return err
	}
	return c.OpenPayload(h.Payload)
}

// loadEncrypted sets c.block to n bytes of an encrypted payload, which start at the given offset and lie
// in one block. It decrypts the block into p if it fits. The block's tag replaces its checksum.
func (c *Content) loadEncrypted(f *segment.File, p []byte, from, n uint32) error {
	start := from - from%segment.Block
	length := int(min(segment.Block, c.head.Length-start))
	if c.spare == nil || cap(c.spare.B) < length+envelope.TagSize {
		c.spare.Free()
		c.spare = buffer.New(length + envelope.TagSize)
	}
	sealed := c.spare.B[:length]
	if len(p) < length || int(n) < length {
		p = sealed
	}
	err := f.ReadUnverified(sealed, c.head, start)
	if err == nil {
		err = c.cipher.OpenBlock(p[:length], int(start/segment.Block), sealed)
	}
	if c.sumValid = false; err == nil {
		c.block = p[from-start:][:n]
	}
	return err
}

// encryptCopy encrypts, if necessary, the copy that replaces a damaged record. The copy may come from a
// replica that stored the record before the bucket had a default key, so the damaged record's own mark
// applies if it can still be read.
func (rd *reader) encryptCopy(rec *segment.Record) (*buffer.Buffer, error) {
	if err := rd.enterUse(); err != nil {
		return nil, err
	}
	own, _ := rd.markAt(&rec.ID, rec.Version) // the damage may be in the head
	rd.leaveUse()
	rec.Encryption = cmp.Or(rec.Encryption, own)
	if mark := rd.markOf(&rec.Record); mark != "" {
		return rd.encrypt(rec, mark)
	}
	return nil, nil
}

// markEncrypted raises the directory's format before the first encrypted record is written. Older releases
// then refuse the directory instead of serving ciphertext.
func (d *Directory) markEncrypted(items []item) error {
	if d.identity.Load().Encrypted {
		return nil
	}
	for i := range items {
		if it := &items[i]; it.stored != nil || it.rec != nil && it.rec.Encrypted {
			return d.updateIdentity(func(id *identity) error {
				id.Encrypted = true
				*id = id.withKeepHistory(id.KeepHistory)
				return nil
			})
		}
	}
	return nil
}

// NameOf returns the name of the object or chunk with the given ID, or the zero name if the backend has
// no record of it. It needs no key.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (b *Backend) NameOf(id foci.ID) (foci.Name, error) {
	r, _, err := b.anyRecord(&id)
	if r == nil {
		return foci.Name{}, err
	}
	return r.Name, err
}
