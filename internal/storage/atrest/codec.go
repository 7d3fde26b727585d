package atrest

import (
	"cmp"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/envelope"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Keys gives a backend the data keys for encryption at rest. Its methods must not block.
type Keys interface {
	// DefaultOf returns the name of the key for a bucket's unlabeled records, or "" if there is none.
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

func (noKeys) DefaultOf(string) string { return "" }

func (noKeys) Current(string) (envelope.Key, error) { return envelope.Key{}, errNoKeys }

func (noKeys) ByID(envelope.KeyID) ([]byte, error) { return nil, errNoKeys }

// noKey returns the error for an unavailable key. Its kind makes the requester try another replica,
// and never suggests that the record is damaged or absent.
func noKey(name string, cause error) error {
	return foci.Errorf(foci.NotReady, "%w %q: %s", ErrNoKey, foci.Clip(name), cause.Error())
}

// The log's checksums and the envelope's tags must cover the same blocks, and a header must have room for
// any envelope. A payload must have room for a tag behind it.
var (
	_ *[segment.Block]byte = (*[envelope.Block]byte)(nil)
	_ [segment.MaxExtension - envelope.MaxSize]struct{}
	_ [segment.Slack - envelope.TagSize]struct{}
)

// Codec converts records between their plain and their stored forms. It is safe for concurrent use.
type Codec struct{ keys Keys }

// New returns a codec that uses the given keys. If keys is nil, records that need a key are refused.
func New(keys Keys) Codec {
	if keys == nil {
		keys = noKeys{}
	}
	return Codec{keys}
}

// DefaultOf is short for [Keys.DefaultOf].
func (k Codec) DefaultOf(bucket string) string { return k.keys.DefaultOf(bucket) }

// LabelOf returns the encryption label under which a record is stored. LabelOf does not change the record's own label,
// which keeps the salt of the record's hash.
func (k Codec) LabelOf(r *record.Record) record.Encryption {
	label := r.Encryption
	if label == "" || label.FollowsDefault() {
		label = cmp.Or(record.EncryptWith(k.keys.DefaultOf(r.Name.Bucket)), label)
	}
	if label == "" || !r.HoldsContent() {
		return ""
	}
	return label
}

// Encrypt turns rec into its stored form under the given encryption label, which must not be zero. It replaces
// rec's metadata and payload, and does not modify the caller's memory, which other replicas in this
// process may share. The caller must free the returned buffer once rec is in the log.
func (k Codec) Encrypt(rec *segment.Record, label record.Encryption) (*buffer.Buffer, error) {
	rec.Encrypted = true
	if label.IsCustomer() {
		rec.Extension = envelope.ForCustomer()
		return nil, nil
	}
	key, err := k.keys.Current(label.Key())
	if err != nil {
		return nil, noKey(label.Key(), err)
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

// StoredLabel returns the encryption label with which a record was stored, without its salt.
func StoredLabel(h *segment.RecordHeader) (record.Encryption, error) {
	if h.IsHeaderless() {
		return "", h.Lost()
	}
	if !h.Encrypted {
		return "", nil
	}
	e, err := envelope.Parse(h.Extension, &h.Entry)
	return e.Label, err
}

// DecryptHeader sets the encryption label of a record that was read from the log, and decrypts its metadata. It
// returns the cipher for the payload, or nil if the payload is stored as it is. Every header that leaves
// the backend with its complete metadata must pass through DecryptHeader exactly once. DecryptHeader
// fails with Corrupt for a loss marker that lacks the metadata.
func (k Codec) DecryptHeader(h *segment.RecordHeader) (*envelope.Cipher, error) {
	if h.IsHeaderless() {
		return nil, h.Lost()
	}
	if !h.Encrypted {
		return nil, nil
	}
	e, err := envelope.Parse(h.Extension, &h.Entry)
	h.Encryption = e.Label
	if err != nil || e.Label.IsCustomer() {
		return nil, err
	}
	secret, err := k.keys.ByID(e.KeyID)
	if err != nil {
		return nil, noKey(e.Label.Key(), err)
	}
	c, err := e.Open(&h.Record.Record, secret)
	if envelope.Blocks(&h.Entry) == 0 {
		return nil, err
	}
	return c, err
}

// Decrypt is like DecryptHeader for a record that was read with its payload.
func (k Codec) Decrypt(h *segment.RecordHeader) error {
	c, err := k.DecryptHeader(h)
	if c == nil {
		return err
	}
	return c.OpenPayload(h.Payload)
}

// OpenForm decrypts a record that was read with its payload, and verifies the checksum that ends a shard
// or stub.
func (k Codec) OpenForm(h *segment.RecordHeader) error {
	err := k.Decrypt(h)
	if err == nil && !h.Shard.IsFull() && !h.Matches(h.Meta, h.Payload) {
		return foci.Errorf(foci.Corrupt, "version %v of %s: the shard does not match its checksum", h.Version, h.ID.Short())
	}
	return err
}
