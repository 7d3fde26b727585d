package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paging"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Every put, append and chunk carries its session's encryption label. An operation that needs
// another label, such as a copy, runs in a view from [Session.encrypting]. Two rules keep a manifest record and its
// chunks consistent:
//
//  1. Before the client writes a manifest record with a new label for existing chunks, it looks up the chunks' labels.
//  2. Content under a customer's key keeps that label, and no other content gets that label.

// encrypting returns a view of the session that writes with exactly the given encryption, which may be none.
func (s *Session) encrypting(e Encryption) *Session {
	if e == s.opts.Encryption {
		return s
	}
	next := *s
	next.opts.Encryption = e
	return &next
}

// forPut returns the view of the session that applies the options of a put.
func (s *Session) forPut(o *PutOptions) *Session {
	return s.encrypting(cmp.Or(o.Encryption, s.opts.Encryption))
}

// bucketEncryption returns the default encryption of a bucket.
func (s *Session) bucketEncryption(bucket string) Encryption {
	return Encryption{Key: s.client.layout.Load().EncryptionOf(bucket)}
}

// effectiveEncryption returns how the replicas encrypt the session's puts to a bucket.
func (s *Session) effectiveEncryption(bucket string) Encryption {
	return cmp.Or(s.opts.Encryption, s.bucketEncryption(bucket))
}

var errTwoEncryptions = foci.Errorf(foci.Invalid, "conflicting options: set only one of Encryption.Key and Encryption.Customer")

// requireEncryption makes sure that the cluster can encrypt with the session's key. It sends requests only
// for the first use of a key in the cluster.
func (s *Session) requireEncryption(ctx context.Context, bucket string) error {
	e := s.opts.Encryption
	switch {
	case e.IsZero():
		return nil
	case e.Customer && e.Key != "":
		return errTwoEncryptions
	}
	if e.Customer || s.client.layout.Load().CurrentKey(e.Key) != nil {
		return nil
	}
	if s.opts.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.opts.Timeout)
		defer cancel()
	}
	return s.client.peer.RequireKey(ctx, bucket, e.Key)
}

// labelContent gives a put or an append the session's encryption label.
func (s *Session) labelContent(ctx context.Context, rec *record.Record) error {
	switch {
	case rec.Op != record.OpPut && rec.Op != record.OpAppend:
		return nil
	case rec.Op == record.OpAppend && s.opts.Encryption.Customer:
		return record.ErrCustomerAppend
	case rec.Encryption.IsSalted(): // A repeated transaction keeps its encryption label, and thus its hash.
		return nil
	}
	rec.Encryption = s.opts.Encryption.label()
	return s.requireEncryption(ctx, rec.Name.Bucket)
}

var errAppendUnseen = &foci.Error{
	Kind: foci.Denied, Msg: "an append of more than 4 MiB needs to know whether the object is encrypted, but the client may not read the object",
	Fix: "append at most 4 MiB at a time, ask for encryption explicitly, or use a credential with the right to read",
}

// forLargeAppend returns the view of the session that stores the chunks of an append. The replicas
// encrypt an append to an encrypted object, but cannot tell which object a chunk will belong to.
func (s *Session) forLargeAppend(ctx context.Context, n foci.Name) (*Session, error) {
	l := s.client.layout.Load()
	info, err := s.stat(ctx, n, selection{})
	switch {
	case err == nil && info.Encryption.Customer, s.opts.Encryption.Customer:
		return nil, record.ErrCustomerAppend
	case err == nil, foci.KindOf(err) == foci.NotFound:
		return s.encrypting(cmp.Or(s.opts.Encryption, info.Encryption)), nil
	case !errors.Is(err, foci.Denied):
		return nil, err
	case len(l.DataKeys) > 0 && s.effectiveEncryption(n.Bucket).IsZero():
		return nil, errAppendUnseen
	}
	return s, nil
}

// forCopy returns the view of the session that writes a copy of an opened object. If neither the options nor the
// session set an encryption, the copy uses the fallback argument. If that is zero too, the copy uses the source's
// encryption.
func (s *Session) forCopy(ctx context.Context, o *Object, options *PutOptions, fallback Encryption) (*Session, error) {
	source, err := o.ContentEncryption(ctx)
	if source.Customer {
		fallback = source
	}
	s = s.encrypting(cmp.Or(options.Encryption, s.opts.Encryption, fallback, source))
	return s, cmp.Or(err, checkCopy(source, s.opts.Encryption))
}

// checkCopy fails if only one of the source and the target uses a customer's key. The copy would then label
// ciphertext as plain content, or the reverse.
func checkCopy(source, target Encryption) error {
	if source.Customer == target.Customer {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Msg: "a copy cannot add or remove the encryption with a customer's key", Fix: "copy the object through the S3 gateway, which can use that key",
	}
}

// chunkLabel looks up how the chunks of one manifest are encrypted. They were all written by one session, so the first
// chunk represents all of them.
func (s *Session) chunkLabel(ctx context.Context, n foci.Name, m *record.Manifest) (record.Encryption, error) {
	first := paging.Chunk{Upload: m.Upload, Version: m.Version, Size: uint32(m.ChunkLen(0))}
	fetch, op, err := s.newFetch(ctx, n, paging.Request{Fetch: first.Fetch(n.Bucket)}, wire.ChunkScope(n.Bucket, m.Upload, 0), nil)
	if err != nil {
		return "", err
	}
	s.run(ctx, fetch, op)
	reply, body, err := fetch.Result()
	if err = first.Check(reply, body, orCanceled(ctx, err)); err != nil {
		return "", err
	}
	return reply.Entries[0].Encryption, nil
}

// chunkEncryption returns the encryption of [Session.chunkLabel].
func (s *Session) chunkEncryption(ctx context.Context, n foci.Name, m *record.Manifest) (Encryption, error) {
	label, err := s.chunkLabel(ctx, n, m)
	return encryptionOf(label), err
}

var errOtherEncryption = errors.New("the chunks have another encryption")

// shareable returns the manifests if the session may list their chunks in a new manifest record for the given object. It
// returns nil if the content must be stored again, because some chunks lack the required encryption.
func (s *Session) shareable(ctx context.Context, n foci.Name, manifests record.ManifestList) (record.ManifestList, error) {
	want := s.effectiveEncryption(n.Bucket)
	if want.IsZero() {
		return manifests, nil
	}
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(presenceWindow)
	for i := range manifests {
		eg.Go(func() error {
			// Without a salt, the encryption label may come from a repair that has encrypted only this copy of this chunk.
			has, err := s.chunkLabel(ctx, n, &manifests[i])
			if err == nil && (encryptionOf(has) != want || want.Key != "" && !has.IsSalted()) {
				return errOtherEncryption
			}
			return err
		})
	}
	switch err := eg.Wait(); err {
	case nil:
		return manifests, nil
	case errOtherEncryption:
		return nil, nil
	default:
		return nil, err
	}
}

// checkPartEncryption fails if a part's chunks are encrypted differently than the object that lists them.
// An object without explicit encryption may list chunks that the replicas have encrypted.
func checkPartEncryption(number int, part, object Encryption) error {
	if part == object || object.IsZero() && !part.Customer {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Msg: fmt.Sprintf("the object is unchanged, because its encryption (%v) differs from that of part %d (%v)", object, number, part),
		Fix: "store the parts and complete the upload with the same SessionOptions.Encryption",
	}
}
