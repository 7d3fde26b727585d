package client

import (
	"context"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// StoredEncryption returns the encryption that protects an object's content on every replica. The info argument
// identifies the content. Use it to report an object's encryption.
//
// Info.Encryption describes only one record on one replica. If the object is older than its bucket's default
// encryption, a change of tags or a repair can encrypt that one record while leaving the chunks or the other replicas
// in plain text. StoredEncryption then returns the zero value. It sends a few requests for an encrypted object that is
// stored in chunks.
//
// StoredEncryption fails as [Session.Stat] does, and with Gone if the content has been replaced.
func (s *Session) StoredEncryption(ctx context.Context, info *Info) (Encryption, error) {
	if info.Encryption.Key == "" || info.isEncryptedInline {
		return info.Encryption, nil
	}
	labels, err := s.contentLabels(ctx, info, selection{id: info.VersionID})
	if errors.Is(err, errReplaced) { // The bucket's history may still have the content.
		labels, err = s.contentLabels(ctx, info, selection{version: info.Version})
	}
	// Only a writer adds a salt, and every replica encrypts a salted record. An encryption label without a salt may exist
	// on only one replica.
	if err != nil || slices.ContainsFunc(labels, func(m record.Encryption) bool { return !m.IsSalted() }) {
		return Encryption{}, annotate("stat", info.Name, err)
	}
	return info.Encryption, nil
}

var errReplaced = foci.Errorf(foci.Gone, "the content has been replaced")

// contentLabels returns the encryption labels of the content's first record and of two parts that the record lists: the
// oldest and the newest. The other parts were stored between those two, and appends inherit their label.
func (s *Session) contentLabels(ctx context.Context, info *Info, sel selection) ([]record.Encryption, error) {
	n := info.Name
	var found quorum.Found
	var first record.Entry
	var payload []byte
	err := s.pin(ctx, n, sel, nil, readSmall, nil, func(f quorum.Found) (err error) {
		found = f
		first, payload, err = s.firstRecord(ctx, n, &f)
		return err
	})
	if err != nil {
		return nil, err
	}
	if state := &found.ReplicaState; !state.BaseOp.IsVersioned() && !info.Base.IsZero() && state.Base != info.Base {
		return nil, errReplaced
	}
	labels := []record.Encryption{first.Encryption}
	if !first.Manifest {
		return labels, nil
	}
	manifests, err := record.DecodeManifestList(payload)
	if err != nil {
		return nil, err
	}
	byAge := func(a, b record.Manifest) int { return a.Version.Compare(b.Version) }
	for _, m := range slices.Compact([]record.Manifest{slices.MinFunc(manifests, byAge), slices.MaxFunc(manifests, byAge)}) {
		label, err := s.chunkLabel(ctx, n, &m)
		if err != nil {
			return nil, err
		}
		labels = append(labels, label)
	}
	return labels, nil
}

// firstRecord returns an object's base, or its first append if it has no base. It also returns the payload if that is a
// list of chunks.
func (s *Session) firstRecord(ctx context.Context, n foci.Name, found *quorum.Found) (record.Entry, []byte, error) {
	if found.Inline {
		return found.Entry, found.Payload, nil
	}
	state := &found.ReplicaState
	q := resolved(n, found).Record(state.Base, 0)
	if state.Base.IsZero() || state.BaseOp.IsTombstone() {
		q.Fetch.From, q.Fetch.To = state.Base.Next(), state.Newest
	}
	page, _, err := s.fetch(ctx, n, q, nil)
	if err != nil {
		return record.Entry{}, nil, err
	}
	first := page.Entries[0].Entry
	if !first.Manifest {
		return first, nil, nil
	}
	_, payload, err := s.fetch(ctx, n, resolved(n, found).Record(first.Version, first.Length), nil)
	return first, payload, err
}
