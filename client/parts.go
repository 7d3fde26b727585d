package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Upload is a multipart upload. It accepts up to foci.MaxParts parts of any size, in any order and in parallel. The
// object is unchanged until Complete makes the parts its content. Complete copies no data. An Upload is safe for
// concurrent use and need not be closed. Call Abort on an upload that you do not complete, because its parts take up
// space.
//
// Another process may complete the upload from the text form of its parts. In that case, the
// process that stored the parts must not call Abort unless it is certain that the other process has
// not completed them and never will. Abort would delete the object's content.
type Upload struct {
	s         *Session
	name      foci.Name
	id        string          // id identifies the upload when it places a hold on shared chunks.
	inherits  atomic.Bool     // inherits reports that a copied part has kept the encryption of its source.
	ctx       context.Context // ctx is canceled by Abort.
	end       context.CancelCauseFunc
	finishing chan struct{} // finishing is a semaphore that Complete and Abort hold.

	mu        sync.Mutex
	parts     map[int]Part        // parts holds the latest part for each number. mu guards this field and the next five.
	discarded []record.Manifest   // chunks of parts that failed or were replaced
	held      record.ManifestList // held lists the shared chunks on which u has placed a hold.
	storing   int                 // parts that are being stored
	idle      chan struct{}       // idle is closed when storing drops to 0. It is nil if no call is waiting.
	completed bool                // the upload is complete and takes no more parts

	// The finishing semaphore guards the fields below.
	announcer announcer
	manifest  *record.Record      // manifest is the record that lists the parts, and is nil until that record has been stored or might have been.
	condition paxos.Condition     // condition is the condition of the last Complete.
	lock      ObjectLock          // lock is the object lock of the manifest record.
	sent      *attempts           // sent holds the records that Complete has sent to a versioned bucket.
	shared    bool                // shared reports that the manifest record lists chunks of another object.
	result    *Result             // result is the result of a successful Complete, or nil.
	named     record.ManifestList // named lists the chunks in manifest records that lost a compare-and-set. A replica may hold such a manifest record, so only the nodes may free those chunks.
	unfreed   []record.Manifest   // unfreed lists the unused chunks that remain to be freed after Complete.
}

// Part is a stored part of an [Upload]. Its text form lets another process complete
// the upload.
type Part struct {
	Number   int
	Size     int64 // bytes of content
	object   foci.ID
	manifest record.Manifest // manifest lists the chunks that the upload owns. It is zero for an empty or shared part.
	shared   string          // shared is the encoded manifest list of the chunks that the part shares with another object. Abort and Complete never free them.
}

// Upload begins a multipart upload. It sends nothing, and fails if n is invalid.
func (s *Session) Upload(n foci.Name) (*Upload, error) { return s.UploadWithID(n, rand.Text()) }

// UploadWithID is like [Session.Upload] for an upload that several processes work on. They must use the
// same ID, and no other upload to n may use that ID. See [Upload.ReleaseSources].
func (s *Session) UploadWithID(n foci.Name, id string) (*Upload, error) {
	if err := n.Validate(); err != nil {
		return nil, err
	}
	u := &Upload{s: s, name: n, id: id, parts: map[int]Part{}, finishing: make(chan struct{}, 1)}
	u.ctx, u.end = context.WithCancelCause(context.Background())
	return u, nil
}

// Part stores the part with the given number, from 1 to foci.MaxParts. If two calls use the same
// number, the call that finishes last wins. Part reads r as [Session.Put] does and holds at most 16
// MiB in memory. If Part fails, any earlier part with this number stays in place. It fails with
// Closed after Complete or Abort.
func (u *Upload) Part(ctx context.Context, number int, r io.Reader, size int64) (Part, error) {
	return u.part(ctx, u.s, number, r, size)
}

// part is [Upload.Part] with the encryption of the session s.
func (u *Upload) part(ctx context.Context, s *Session, number int, r io.Reader, size int64) (Part, error) {
	if number < 1 || number > foci.MaxParts {
		return Part{}, foci.Errorf(foci.Invalid, "part %d: want 1 to %d", number, foci.MaxParts)
	}
	if size > foci.MaxChunks*foci.MaxPayload {
		return Part{}, foci.Errorf(foci.TooLarge, "part %d has %d bytes, the limit is %d", number, size, foci.MaxChunks*foci.MaxPayload)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer context.AfterFunc(u.ctx, func() { cancel(context.Cause(u.ctx)) })()
	defer cancel(nil)
	if err := u.begin(); err != nil {
		return Part{}, err
	}
	p := Part{Number: number, object: foci.ObjectID(u.name)}
	err := s.storePart(ctx, u.name, &p, r, size)
	if late := u.partFinished(p, err); late {
		if own := []record.Manifest{p.manifest}; u.s.free(context.WithoutCancel(ctx), u.name, own) != nil {
			u.s.abandon(u.name, own, nil)
		}
		err = cmp.Or(err, errComplete)
	}
	if err != nil {
		return Part{}, annotate(fmt.Sprintf("put part %d of", number), u.name, err)
	}
	return p, nil
}

// storePart stores the chunks of a part. After a failure, p lists the chunks that may have been sent.
func (s *Session) storePart(ctx context.Context, n foci.Name, p *Part, r io.Reader, size int64) error {
	if ctx.Err() != nil {
		return canceled(context.Cause(ctx))
	}
	if err := s.checkReuse(ctx, n.Bucket); err != nil {
		return err
	}
	w, err := s.chunkWriter(ctx, n)
	if err != nil {
		return err
	}
	defer func() {
		if w.manifest.Size > 0 {
			p.manifest, p.Size = w.manifest, int64(w.manifest.Size)
		}
	}()
	defer w.cancelChunks()
	if at := w.rereadable(r, size); at != nil {
		err = w.sendAllFrom(at, size)
	} else {
		err = w.sendStream(streamOf(r, size), size)
	}
	if err != nil {
		return err
	}
	return w.wait()
}

func (u *Upload) begin() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case u.ctx.Err() != nil:
		return context.Cause(u.ctx)
	case u.completed:
		return errComplete
	}
	u.storing++
	return nil
}

var errComplete = foci.Errorf(foci.Closed, "the upload is complete")

// partFinished records that the attempt to store a part has finished. It reports whether the upload had
// already been completed, in which case the part is not in the object.
func (u *Upload) partFinished(p Part, err error) (late bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	old, replaced := u.parts[p.Number]
	switch {
	case u.completed:
	case err != nil:
		u.discarded = append(u.discarded, p.manifest)
	case replaced:
		u.discarded = append(u.discarded, old.manifest)
		fallthrough
	default:
		u.parts[p.Number] = p
	}
	if u.storing--; u.storing == 0 && u.idle != nil {
		close(u.idle)
		u.idle = nil
	}
	return u.completed
}

// Complete makes parts, in the given order, the content of the object. It is atomic and has the
// same consistency as [Session.Put]. If parts is nil, Complete uses all parts that u has stored,
// ordered by number.
//
// If the options, the session and the bucket set no encryption but a part is encrypted, the object gets that
// part's encryption. Complete then rewrites each part whose encryption differs.
//
// Complete fails as Put does, and also with:
//   - Invalid if a part belongs to another object or its fields were modified, or if the object's
//     encryption differs from the encryption with which a part was stored.
//   - Gone if a part came from another Upload value and was aborted or is missing from the cluster. A part can be
//     missing after a restore from a backup, for example. Complete looks up each such part.
//
// Complete may be called again. After OutcomeUnknown, it resends the same transaction and ignores
// its arguments. After PreconditionFailed, it accepts a new condition. After success, it returns
// the same Result.
//
// On success, Complete frees the parts that u stored but the object does not use. If some nodes are
// unreachable, a later call frees the rest.
func (u *Upload) Complete(ctx context.Context, parts []Part, o PutOptions) (Result, error) {
	if err := u.acquire(ctx); err != nil {
		return Result{}, annotate("complete", u.name, err)
	}
	defer func() { <-u.finishing }()
	switch {
	case u.result != nil:
		u.freeUnused(ctx)
		return *u.result, nil
	case u.ctx.Err() != nil:
		return Result{}, annotate("complete", u.name, context.Cause(u.ctx))
	}
	if parts == nil {
		u.mu.Lock()
		parts = slices.SortedFunc(maps.Values(u.parts), func(a, b Part) int { return a.Number - b.Number })
		u.mu.Unlock()
	}
	res, err := u.complete(ctx, parts, &o)
	if found, ok := errors.AsType[*encryptedPart](err); ok {
		o.Encryption = found.encryption
		if parts, err = u.reencrypt(ctx, u.s.forPut(&o), parts); err == nil {
			res, err = u.complete(ctx, parts, &o)
		}
	}
	if u.manifest == nil && anyShared(parts) && sharingRefused(err) && u.check(parts) == nil {
		if parts, err = u.unshare(ctx, u.s.forPut(&o), parts); err == nil {
			res, err = u.complete(ctx, parts, &o)
		}
	}
	return res, annotate("complete", u.name, err)
}

// complete makes one attempt to store the manifest record.
func (u *Upload) complete(ctx context.Context, parts []Part, o *PutOptions) (Result, error) {
	repeat := u.manifest != nil
	rec, err := u.record(ctx, parts, o)
	if err != nil {
		return Result{}, err
	}
	if !repeat {
		u.condition, u.shared, o.Meta = o.condition(), anyShared(parts), Meta(record.ContentMeta(rec.Op, rec.Meta))
		u.lock = o.Lock
		if u.condition.Until, err = u.announcer.announceAttempt(ctx, time.Now().UnixNano()); err != nil {
			return Result{}, err
		}
	}
	s, err := u.s.encrypting(encryptionOf(rec.Encryption)).withLock(&u.lock)
	if err != nil {
		return Result{}, err
	}
	if u.shared {
		s = s.sharing()
	}
	res, err := s.propose(ctx, &mutation{rec: *rec, condition: u.condition, earlier: u.sent})
	u.announcer.ballot = res.ballot.Time
	switch kind := foci.KindOf(err); {
	case err == nil:
		manifests, _ := record.DecodeManifestList(rec.Payload) // nil when there is no chunk
		res.Chunks, res.Shared = manifests.Chunks(), u.shared
		u.manifest, u.result, u.unfreed = rec, &res, u.unnamed(u.unused(manifests))
		u.freeUnused(ctx)
	case repeat && kind != foci.OutcomeUnknown:
		err = &foci.Error{Kind: foci.OutcomeUnknown, Msg: "an earlier attempt may have taken effect; this attempt failed: " + err.Error(), Err: foci.Cause(err), Fix: "call Complete again"}
	case isDecidedRefusal(err) && !res.unsent:
		manifests, _ := record.DecodeManifestList(rec.Payload) // nil when there is no chunk
		u.named = append(u.named, manifests...)
	case kind == foci.OutcomeUnknown:
		if u.condition == (paxos.Condition{}) && !res.Version.IsZero() { // Only an unconditional write repeats its version. A conditional write picks a new version on each attempt.
			rec.Version, rec.Encryption = res.Version, cmp.Or(res.label, rec.Encryption)
		}
		u.manifest, u.sent = rec, cmp.Or(res.sent, u.sent)
	}
	return res, err
}

// record returns the transaction that completes the upload. If a transaction was already sent,
// record returns that same transaction.
func (u *Upload) record(ctx context.Context, parts []Part, o *PutOptions) (*record.Record, error) {
	if u.manifest != nil {
		return u.manifest, nil
	}
	if e := o.Encryption; e.Customer && e.Key != "" {
		return nil, errTwoEncryptions
	}
	if err := u.check(parts); err != nil {
		return nil, err
	}
	if len(parts) > foci.MaxParts {
		return nil, foci.Errorf(foci.TooLarge, "the upload has %d parts, the limit is %d", len(parts), foci.MaxParts)
	}
	manifests := manifestsOf(parts)
	if len(manifests) > foci.MaxParts {
		return nil, foci.Errorf(foci.TooLarge, "the upload has %d parts if each copied part counts as the parts of its source, and the limit is %d", len(manifests), foci.MaxParts)
	}
	if manifests.Chunks() > foci.MaxChunks {
		return nil, foci.Errorf(foci.TooLarge, "the parts have %d chunks in total, the limit is %d", manifests.Chunks(), foci.MaxChunks)
	}
	if err := u.requireStored(ctx, parts, u.s.forPut(o).opts.Encryption); err != nil {
		return nil, err
	}
	meta, err := metadata(o.Meta)
	if err != nil {
		return nil, err
	}
	rec := manifestRecord(u.name, manifests, meta)
	u.s.addWriter(ctx, &rec)
	rec.Encryption = u.s.forPut(o).opts.Encryption.label()
	return &rec, nil
}

// check fails if a part was modified by the caller or belongs to another object. The chunks of
// another object's part would not be found, or would be freed with that object.
func (u *Upload) check(parts []Part) error {
	id := foci.ObjectID(u.name)
	for i := range parts {
		if err := parts[i].validate(); err != nil {
			return err
		}
		if parts[i].object != id {
			return foci.Errorf(foci.Invalid, "part %d was stored for another object", parts[i].Number)
		}
	}
	return nil
}

// unused marks the upload complete and returns the stored chunks that the given manifest list does not reference. The
// manifest record may reference any stored part, including a replaced one: the caller may pass an old part, and a
// resent record may predate the replacement.
func (u *Upload) unused(manifests record.ManifestList) []record.Manifest {
	used := make(map[foci.UploadID]bool, len(manifests))
	for i := range manifests {
		used[manifests[i].Upload] = true
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.completed = true
	return slices.DeleteFunc(u.stored(), func(m record.Manifest) bool { return used[m.Upload] })
}

// unnamed removes the chunks in u.named from a list.
func (u *Upload) unnamed(all []record.Manifest) []record.Manifest {
	named := make(map[foci.UploadID]bool, len(u.named))
	for i := range u.named {
		named[u.named[i].Upload] = true
	}
	return slices.DeleteFunc(all, func(m record.Manifest) bool { return named[m.Upload] })
}

// stored returns the chunks of all parts, including failed and replaced parts. The caller holds mu.
func (u *Upload) stored() []record.Manifest {
	all := slices.Clone(u.discarded)
	for _, p := range u.parts {
		all = append(all, p.manifest)
	}
	return all
}

// freeUnused frees the unused chunks of a complete upload. The upload has succeeded
// whether they are freed or not.
func (u *Upload) freeUnused(ctx context.Context) {
	if u.s.free(ctx, u.name, u.unfreed) == nil {
		u.unfreed = nil
	}
	u.endOwnHolds(ctx)
}

// Abort cancels the upload and leaves the object unchanged. Running Part calls fail. Abort frees the parts that u
// stored and the given parts. It fails with Invalid if Complete has succeeded or might have succeeded. After any other
// error, some space is not freed yet, and Abort may be called again.
//
// Abort knows only about calls of Complete on u. Do not call it if another process may have
// completed the parts or may still do so, because the object would lose its content.
func (u *Upload) Abort(ctx context.Context, parts ...Part) error {
	if err := u.acquire(ctx); err != nil {
		return annotate("abort", u.name, err)
	}
	defer func() { <-u.finishing }()
	if u.manifest != nil {
		return annotate("abort", u.name, foci.Errorf(foci.Invalid, "the upload is or may be complete, so its parts belong to the object"))
	}
	if err := u.check(parts); err != nil {
		return annotate("abort", u.name, err)
	}
	u.end(errAborted)
	if err := u.wait(ctx); err != nil {
		return annotate("abort", u.name, err)
	}
	u.mu.Lock()
	all := u.stored()
	u.mu.Unlock()
	u.abandonNamed(all)
	for i := range parts {
		all = append(all, parts[i].manifest)
	}
	return annotate("abort", u.name, u.s.free(ctx, u.name, u.unnamed(all)))
}

var errAborted = foci.Errorf(foci.Closed, "the upload was aborted")

// wait waits until no part is being stored.
func (u *Upload) wait(ctx context.Context) error {
	u.mu.Lock()
	idle := u.idle
	if idle == nil && u.storing > 0 {
		idle = make(chan struct{})
		u.idle = idle
	}
	u.mu.Unlock()
	if idle == nil {
		return nil
	}
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
		return canceled(context.Cause(ctx))
	}
}

// acquire takes u.finishing, so that only one call of Complete or Abort runs at a time.
func (u *Upload) acquire(ctx context.Context) error {
	select {
	case u.finishing <- struct{}{}:
		return nil
	default:
	}
	select {
	case u.finishing <- struct{}{}:
		return nil
	case <-ctx.Done():
		return canceled(context.Cause(ctx))
	}
}
