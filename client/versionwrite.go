package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
)

// A change to a versioned object is one complete record. Two kinds of write need more than one
// compare-and-set to store that record:
//
//  1. Unversioned content with appends may not fit into one record. [Session.convert] stores a copy
//     of it as the null version, and the write is then repeated.
//  2. An append may not fit into the record of the current version. [Session.extend] then writes a
//     manifest record that lists the existing chunks and the new bytes.

// attempts holds the records that a write has sent, with their version headers. The header of an
// unversioned record is zero.
type attempts struct {
	headers map[foci.Version]record.VersionHeader
}

// with returns the attempts in a, which may be nil, and those of a proposer.
func (a *attempts) with(p *paxos.Proposer) *attempts {
	all := &attempts{headers: map[foci.Version]record.VersionHeader{}}
	for _, v := range p.Sent() {
		all.headers[v] = p.HeaderOf(v)
	}
	if a != nil {
		maps.Copy(all.headers, a.headers)
	}
	return all
}

// proposal returns the compare-and-set that runs a mutation.
func (m *mutation) proposal(rec *record.Record) paxos.Change {
	c := paxos.Change{Record: *rec, If: m.condition, Edit: m.edit, Tried: rec.Version, Asked: m.calledAt}
	switch {
	case m.earlier != nil && len(m.earlier.headers) > 0:
		sent := slices.SortedFunc(maps.Keys(m.earlier.headers), foci.Version.Compare)
		c.Earlier, c.Tried = sent[:len(sent)-1], sent[len(sent)-1]
	case m.condition != paxos.Condition{} && m.edit.Kind == paxos.Write && !m.s.mayLackQuorum(rec.Name.Bucket, rec.ID):
		c.Last = m.s.client.casCache.take(rec.ID)
	}
	return c
}

// ownedRecord returns the mutation's record with the payload in garbage-collected memory, because
// the replica requests of a compare-and-set may outlive m.payload.
func (m *mutation) ownedRecord() (record.Record, error) {
	rec := m.rec
	if m.source.memory != nil {
		rec.Payload = bytes.Clone(rec.Payload)
	}
	if m.source.rereader != nil {
		rec.Payload = make([]byte, rec.Length)
		if n, err := m.source.rereader.ReadAt(rec.Payload, 0); n < len(rec.Payload) {
			return rec, shortRead(err, int64(rec.Length))
		}
	}
	return rec, nil
}

// proposed fills in the result of a compare-and-set.
func (m *mutation) proposed(p *paxos.Proposer, r *Result, err error) error {
	m.s.client.casCache.store(m.rec.ID, p.Last())
	h := p.Header()
	if m.earlier != nil && h.ID.IsZero() {
		h = m.earlier.headers[r.Version]
	}
	if err == nil {
		r.VersionID = versionIDOf(&h)
		return nil
	}
	r.unsent = p.Untouched() && m.edit.Kind != paxos.Convert // A conversion sends its record as a confirmation.
	r.needsCopy, r.ballot = p.NeedsCopy(), p.Ballot()
	if !m.s.isVersioned(m.rec.Name) {
		return err
	}
	r.sent = m.earlier.with(p)
	if isDecidedRefusal(err) {
		r.sent = &attempts{} // None of the records can take effect.
	}
	r.needsManifest = !r.needsCopy && m.rec.Op == record.OpAppend && errors.Is(err, foci.TooLarge) && !errors.Is(err, foci.ErrQuotaExceeded)
	if foci.KindOf(err) == foci.Denied {
		return &foci.Error{Kind: foci.Denied, Msg: err.Error(), Err: foci.Cause(err), Fix: "use a credential with the rights to read and to write: a write to a versioned bucket needs both"}
	}
	return err
}

// isDecidedRefusal reports whether the failure of a compare-and-set is final, so that none of its earlier attempts can
// still take effect.
func isDecidedRefusal(err error) bool {
	kind := foci.KindOf(err)
	return kind == foci.PreconditionFailed || kind == foci.TooLarge && errors.Is(err, foci.ErrQuotaExceeded)
}

// writeInSteps continues a mutation that failed with the given result because it needs several
// steps. It runs on its own goroutine, while the mutation stays at the front of its key's queue.
func (m *mutation) writeInSteps(r Result) {
	ctx, cancel := context.WithCancelCause(m.ctx)
	defer cancel(nil)
	m.mu.Lock()
	if m.cancelSteps = cancel; m.canceled != nil {
		cancel(m.canceled)
	}
	m.mu.Unlock()
	s, unsent, sent := m.s.unqueued(), r.unsent, r.sent
	rec, err := m.ownedRecord()
	if rec.Op == record.OpRemove {
		s = s.forDelete()
	}
	for try, again := 0, err == nil; again; try++ {
		switch {
		case try == maxTries:
			r, err = Result{unsent: true}, errContention
		case r.needsManifest:
			r, err = s.extend(ctx, &rec, m.condition, sent)
		case r.needsCopy:
			if r, err = (Result{unsent: true}), s.convert(ctx, rec.Name); err == nil {
				r, err = s.propose(ctx, &mutation{rec: rec, condition: m.condition, earlier: sent, isStep: true})
			}
		}
		if unsent, again = unsent && r.unsent, r.needsCopy || r.needsManifest; r.sent != nil {
			sent = r.sent
		}
	}
	if err != nil && sent != nil && len(sent.headers) > 0 && foci.KindOf(err) != foci.OutcomeUnknown {
		err = &foci.Error{Kind: foci.OutcomeUnknown, Msg: "an earlier attempt may have taken effect", Fix: "read the object to check", Err: err}
	}
	m.finish(Result{Version: r.Version, VersionID: r.VersionID, Size: int64(rec.Size), unsent: unsent && err != nil, sent: sent}, err)
}

// propose seals the record of a mutation, runs the mutation and waits for its result.
func (s *Session) propose(ctx context.Context, m *mutation) (Result, error) {
	m.s, m.trace = s, traceOf(ctx)
	m.rec.Seal()
	m.begin(ctx, int64(len(m.rec.Payload)))
	return m.await(ctx)
}

// unqueued returns a view of the session for a caller that is already at the front of a key's
// queue, and must not wait for itself.
func (s *Session) unqueued() *Session {
	next := *s
	next.queues = newWriteQueues()
	return &next
}

// openUnchanged opens the current content, and returns a condition that holds until it changes. The returned object's
// session can read SSE-C ciphertext. It has no encryption setting of its own, so a rewrite keeps the content's
// encryption label.
func (s *Session) openUnchanged(ctx context.Context, n foci.Name) (*Object, paxos.Condition, error) {
	reader := peer.With(s.With(SessionOptions{Read: paxos.Level(s.opts.Read)}), peer.Options{CustomerSealed: true})
	o, err := reader.encrypting(Encryption{}).open(ctx, n, selection{})
	if err != nil {
		return nil, paxos.Condition{}, err
	}
	unchanged, err := o.unchanged()
	if err != nil {
		_ = o.Close() // never fails
	}
	return o, unchanged, err
}

// storeChunks stores content as chunks, and returns the manifests that list them.
func (s *Session) storeChunks(ctx context.Context, n foci.Name, r io.Reader, size int64) (record.ManifestList, error) {
	if size == 0 {
		return nil, nil
	}
	var p Part
	if err := s.storePart(ctx, n, &p, r, size); err != nil {
		// A copy that is made for a delete may use the reserve of a full disk, so free an incomplete copy at once.
		if own := []record.Manifest{p.manifest}; !s.deleting || s.free(ctx, n, own) != nil {
			s.abandon(n, own, nil)
		}
		return nil, err
	}
	return record.ManifestList{p.manifest}, nil
}

// manifestRecord returns a put whose content is the chunks that the manifests list.
func manifestRecord(n foci.Name, manifests record.ManifestList, meta []byte) record.Record {
	return record.Record{Entry: record.Entry{Op: record.OpPut, Manifest: len(manifests) > 0, Size: manifests.Size()}, Name: n, Meta: meta, Payload: manifests.Append(nil)}
}

// convert stores a copy of an object's unversioned content as its null version. It also succeeds if
// the object changed in the meantime. The caller must be at the front of the key's queue.
func (s *Session) convert(ctx context.Context, n foci.Name) error {
	return s.convertContent(ctx, n, true)
}

// convertContent is like convert, but drops the metadata unless keepMeta is set.
func (s *Session) convertContent(ctx context.Context, n foci.Name, keepMeta bool) error {
	o, unchanged, err := s.openUnchanged(ctx, n)
	if err != nil {
		return foci.Except(err, foci.NotFound)
	}
	defer o.Close()
	if o.found.ReplicaState.BaseOp.IsVersioned() {
		return nil
	}
	if !keepMeta {
		o.info.Meta = nil
	}
	_, err = s.storeConverted(ctx, n, o, o.info.Meta, unchanged)
	if changedFirst(err) {
		return nil
	}
	return err
}

// storeConverted stores unversioned content again as a version with the given metadata. It returns a session that has
// the content's encryption.
func (s *Session) storeConverted(ctx context.Context, n foci.Name, o *Object, meta []byte, unchanged paxos.Condition) (*Session, error) {
	writer, err := o.writer(ctx)
	if err != nil {
		return nil, err
	}
	encryption, err := o.ContentEncryption(ctx)
	if err != nil {
		return nil, err
	}
	s = s.encrypting(encryption)
	r := o.Range(0, -1)
	defer r.Close()
	manifests, err := s.storeChunks(ctx, n, r, o.info.Size)
	if err == nil {
		_, err = s.propose(ctx, &mutation{rec: manifestRecord(n, manifests, writer.After(meta)), condition: unchanged, edit: paxos.Edit{Kind: paxos.Convert}, isStep: true})
	}
	return s, err
}

// extend appends the content of rec to the current version by writing a new manifest record. If another client
// changed the object first, the result asks the caller to try again.
func (s *Session) extend(ctx context.Context, rec *record.Record, condition paxos.Condition, earlier *attempts) (Result, error) {
	again := Result{unsent: true, needsCopy: true} // The caller converts the object if necessary, and repeats the append.
	o, unchanged, err := s.openUnchanged(ctx, rec.Name)
	if err != nil {
		return Result{unsent: true, needsCopy: foci.KindOf(err) == foci.NotFound}, err
	}
	defer o.Close()
	if !o.found.ReplicaState.BaseOp.IsVersioned() {
		return again, errContention
	}
	if o.info.Encryption.Customer {
		return Result{unsent: true}, record.ErrCustomerAppend
	}
	if err := rec.CheckChunks(o.info.Encryption.label(), s.bucketEncryption(rec.Name.Bucket).Key); err != nil {
		return Result{unsent: true}, err
	}
	s = s.encrypting(cmp.Or(s.opts.Encryption, o.info.Encryption))
	manifests, err := o.manifests(ctx)
	if err == nil && s.effectiveEncryption(rec.Name.Bucket) != o.info.Encryption {
		manifests = nil // A version has one encryption, so all its content is stored again.
	}
	var added record.ManifestList
	inline := rec.Payload
	if err == nil && rec.Manifest {
		added, err = record.DecodeManifestList(rec.Payload)
		inline = nil
	}
	if err != nil {
		return Result{unsent: true, needsManifest: foci.KindOf(err) == foci.Gone}, err
	}
	manifests = keptParts(manifests, rec.Size)
	tail := o.Range(int64(manifests.Size()), -1)
	defer tail.Close()
	merged, err := s.storeChunks(ctx, rec.Name, io.MultiReader(tail, bytes.NewReader(inline)), o.info.Size-int64(manifests.Size())+int64(len(inline)))
	if manifests = slices.Concat(manifests, merged, added); err == nil && manifests.Chunks() > foci.MaxChunks {
		err = foci.Errorf(foci.TooLarge, "the content needs more than %d chunks", foci.MaxChunks)
	}
	if err != nil {
		return Result{unsent: true, needsManifest: errors.Is(err, foci.Gone)}, err // Gone: another append replaced the last part.
	}
	// The new manifest record is valid only for the opened content. Add that condition unless the caller has one.
	own := condition.Version.IsZero() && !condition.Absent
	if own {
		condition.Version = unchanged.Version
	}
	meta := record.WriterOf(rec.Op, rec.Meta).After(o.info.Meta)
	r, err := s.propose(ctx, &mutation{rec: manifestRecord(rec.Name, manifests, meta), condition: condition, edit: paxos.Edit{Kind: paxos.Extend}, earlier: earlier, isStep: true})
	if r.unsent {
		_ = s.free(ctx, rec.Name, merged) // If this call fails, garbage collection frees the chunks later.
	}
	r.needsManifest = own && changedFirst(err)
	return r, err
}

// keptParts returns the parts at the start of a manifest list that stay unchanged after an append of the given size.
// The other parts are merged into one. A last part that is smaller than a chunk is always merged. In a long list, parts
// of similar size are merged too, so that the number of parts grows only logarithmically.
func keptParts(manifests record.ManifestList, appended uint64) record.ManifestList {
	for merged := uint64(0); len(manifests) > 0; manifests = manifests[:len(manifests)-1] {
		last := manifests[len(manifests)-1].Size
		small := merged == 0 && last < foci.MaxPayload
		if !small && len(manifests)+2 <= foci.MaxParts && (len(manifests) <= foci.MaxParts/2 || last > merged+appended) {
			break
		}
		merged += last
	}
	return manifests
}
