package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/transport/frame"
)

// Result is the result of a write.
type Result struct {
	Version foci.Version
	Size    int64 // bytes of content
	Chunks  int   // number of chunks; 0 if the content fits into one record
	// VersionID identifies the version or delete marker that the write added or appended to. It is
	// empty in an unversioned bucket.
	VersionID VersionID
	// Shared reports that a copy shares chunks with its source, so that they were not copied.
	Shared bool
	// Encryption says how the content of a put is encrypted at rest. It is zero for other writes.
	Encryption Encryption

	label         record.Encryption // label is the encryption label of the record that a failed write has sent.
	sent          *attempts         // sent holds the records that a failed write to a versioned bucket has sent.
	ballot        foci.Version      // ballot is the last ballot of a failed compare-and-set.
	needsCopy     bool              // needsCopy reports that the write failed because [Session.convert] must run first.
	needsManifest bool              // needsManifest reports that an append failed because it needs [Session.extend].
	unsent        bool              // unsent reports that a write has failed, and that no replica has stored its record.
}

// PutOptions are the options of a put. The zero value is an unconditional put without metadata.
type PutOptions struct {
	// Meta returns the object's metadata: at most foci.MaxMetaLen bytes, which Foci does not
	// interpret. It is called once, after the content is read and before the object is written, so
	// the metadata may include a checksum of the content. If Meta returns an error, the object is
	// not written. If Meta is nil, the object has no metadata. For fixed bytes, use the function
	// [Meta]. Metadata that ends with the reserved bytes "\x00wrtr\xf7" may be refused.
	Meta func() ([]byte, error)

	// IfAbsent makes the put succeed only if the object does not exist.
	IfAbsent bool
	// IfVersion makes the put succeed only if the object has this version. See [Condition].
	IfVersion foci.Version
	// Fence makes the put succeed only if the object has seen no greater token of the same lock. See
	// [Fence].
	Fence Fence
	// Lock protects the new version from the moment it is stored. The bucket must have object lock. If
	// Lock has no mode, the bucket's default retention applies. A copy never inherits its source's lock.
	Lock ObjectLock
	// Encryption, unless it is zero, replaces SessionOptions.Encryption for this put.
	Encryption Encryption
}

// condition converts the options to the condition of a compare-and-set.
func (o *PutOptions) condition() paxos.Condition {
	return (&Condition{IfAbsent: o.IfAbsent, IfVersion: o.IfVersion, Fence: o.Fence}).toInternal()
}

// Meta returns a function that returns b, for [PutOptions].
func Meta(b []byte) func() ([]byte, error) { return func() ([]byte, error) { return b, nil } }

// Put replaces the content of an object with size bytes from r, or with all of r if size is -1. At
// the default level, Put is linearizable with other puts, removes and gets of the same key, and
// succeeds only after a quorum of groups has fsynced the content. Content over 4 MiB is sent in
// chunks, at most four at a time. In a bucket with erasure coding, content over 256 KiB is sent in chunks.
//
// If r is an [os.File], [io.SectionReader], [bytes.Reader] or [strings.Reader], and size is not -1,
// Put does not buffer the content. It re-reads r for each attempt, so the content must not change
// until Put returns. Wrap any other [io.ReaderAt] in an io.SectionReader. Other readers are read
// once. If the bucket compresses the content, Put buffers the chunks that it is sending.
//
// If o has a condition, at most one of several concurrent puts with that condition succeeds. A
// conditional put, and any write to a versioned bucket, also requires the right to read.
//
// Put fails with:
//   - OutcomeUnknown if the put may have been applied, or may still be. After any other error, the
//     object is unchanged.
//   - PreconditionFailed if the condition is not met. The cause is a [foci.Found] that describes
//     the object, or a [foci.Fenced] for a stale fencing token.
//   - NoQuorum if too few groups respond.
//   - Invalid or TooLarge if an argument is invalid or exceeds a limit.
//   - Busy if too many operations are pending.
//   - Denied if the client may not write to the bucket.
func (s *Session) Put(ctx context.Context, n foci.Name, r io.Reader, size int64, o PutOptions) (Result, error) {
	s, err := s.forPut(&o).withLock(&o.Lock)
	if err != nil {
		return Result{}, annotate("put", n, err)
	}
	return s.write(ctx, &change{op: record.OpPut, name: n, content: r, size: size, meta: o.Meta, condition: o.condition()})
}

// Append adds the bytes of r to the end of an object, and creates the object if necessary. An
// acknowledged append is never lost, and no append is applied twice. Concurrent appends may be
// ordered either way, but all readers eventually agree on the order.
//
// In a bucket with object lock, Append adds a version and leaves the current version unchanged.
//
// Append reads r and fails as [Session.Put] does. After OutcomeUnknown the append may have been
// applied, so calling Append again may add the bytes twice.
//
// An append to an encrypted object is encrypted. An object with a customer's key refuses appends.
func (s *Session) Append(ctx context.Context, n foci.Name, r io.Reader, size int64) (Result, error) {
	return s.write(ctx, &change{op: record.OpAppend, name: n, content: r, size: size})
}

// Remove removes an object and returns the version of its tombstone. Removing an object that does
// not exist succeeds. Remove has the same consistency and errors as [Session.Put].
func (s *Session) Remove(ctx context.Context, n foci.Name) (foci.Version, error) {
	res, err := s.write(ctx, &change{op: record.OpRemove, name: n})
	return res.Version, err
}

// Void deletes version v of an object, and returns the version of the transaction that records the
// deletion. From then on, reading version v fails with NotFound.
//
// A version counts as current if it is the last append, or the put with which the current content begins. If v is
// current, the previous content becomes current again under the returned version. If there is no previous content, the
// object is removed. Voiding any other version does not change the content. Voiding a put, current or older, also
// deletes its appends.
//
// Void fails with NotFound if a quorum has no such version. It fails with TooLarge if the content to restore spans
// several records and cannot be merged into one record. That is the case if the content exceeds 4 MiB or is partly
// stored in chunks. Void is idempotent, so it is safe to retry after OutcomeUnknown. A concurrent put or void is
// ordered either before or after it.
//
// In a versioned bucket, v is a version ID. Void then works as [Session.DeleteVersion] and returns v. It fails with
// Invalid if v might identify an append from before versioning was enabled, because deleting that ID would delete the
// whole [NullVersion].
//
// Void requires the rights to read and to write.
func (s *Session) Void(ctx context.Context, n foci.Name, v foci.Version) (foci.Version, error) {
	if err := n.Validate(); err != nil {
		return foci.Version{}, err
	}
	if v.IsZero() {
		return foci.Version{}, annotate("void", n, foci.Errorf(foci.Invalid, "no version was specified"))
	}
	if !s.isVersioned(n) {
		m := &mutation{s: s, rec: record.Record{Entry: record.Entry{Op: record.OpVoid}, Name: n}, target: v, verb: "void", trace: traceOf(ctx)}
		m.begin(ctx, foci.MaxPayload) // The restored content is held in memory.
		res, err := m.await(ctx)
		if kind := foci.KindOf(err); kind == foci.NotFound || kind == foci.Gone {
			if origin, failed := s.originOf(ctx, n, v); failed != nil {
				return foci.Version{}, annotate("void", n, failed)
			} else if origin != v {
				return s.Void(ctx, n, origin)
			}
		}
		if err == nil || !s.isVersioned(n) {
			return res.Version, err
		}
	}
	if err := s.refuseAppend(ctx, n, v); err != nil {
		return foci.Version{}, annotate("void", n, err)
	}
	deleted, err := s.DeleteVersion(ctx, n, VersionID(v.String()))
	return deleted.Cursor, err
}

// PutAsync starts a [Session.Put] and returns without waiting for its result. Content of up to 4 MiB is read before
// PutAsync returns. Larger content, and content of unknown size, is read on a separate goroutine; at most 16 such puts
// run at a time, and further ones fail with Busy. The client may keep reading r until it calls done. When ctx ends, the
// put is canceled.
//
// If done is not nil, it is called exactly once with the result. It runs on one of the client's
// goroutines with no lock held, so it may be slow and may call the client. At most 64 callbacks run
// at a time.
func (s *Session) PutAsync(ctx context.Context, n foci.Name, r io.Reader, size int64, o PutOptions, done func(Result, error)) *Future[Result] {
	s, err := s.forPut(&o).withLock(&o.Lock)
	if err != nil {
		f := newFuture(s.client, done)
		f.complete(Result{}, annotate("put", n, err))
		return f
	}
	return s.writeAsync(ctx, &change{op: record.OpPut, name: n, content: r, size: size, meta: o.Meta, condition: o.condition()}, done)
}

// AppendAsync is the asynchronous form of [Session.Append]. It works like [Session.PutAsync].
func (s *Session) AppendAsync(ctx context.Context, n foci.Name, r io.Reader, size int64, done func(Result, error)) *Future[Result] {
	return s.writeAsync(ctx, &change{op: record.OpAppend, name: n, content: r, size: size}, done)
}

// RemoveAsync is the asynchronous form of [Session.Remove]. It works like [Session.PutAsync].
func (s *Session) RemoveAsync(ctx context.Context, n foci.Name, done func(Result, error)) *Future[Result] {
	return s.writeAsync(ctx, &change{op: record.OpRemove, name: n}, done)
}

// change is one write as the caller requests it.
type change struct {
	op        record.Op
	name      foci.Name
	content   io.Reader              // nil: no content
	size      int64                  // size is the content length, or -1 if unknown.
	meta      func() ([]byte, error) // called when the content was read; nil: no metadata
	condition paxos.Condition
}

// writeContent performs a write and waits for its result.
func (s *Session) writeContent(ctx context.Context, c *change) (Result, error) {
	if err := s.admit(ctx, c); err != nil {
		return Result{}, err
	}
	if c.large() || s.putsChunk(c, c.size) {
		return s.large(ctx, c)
	}
	rec := c.transaction()
	from, err := s.read(c, &rec)
	if err != nil {
		return Result{}, annotate(c.op.String(), c.name, err)
	}
	if s.fileSystemAccess() != 0 {
		return s.writeForFileSystem(ctx, &rec, c.condition, from)
	}
	return s.begin(ctx, c.op.String(), rec, c.condition, from, nil).await(ctx)
}

// writeAsync starts a write without waiting for its result.
func (s *Session) writeAsync(ctx context.Context, c *change, done func(Result, error)) *Future[Result] {
	f := newFuture(s.client, done)
	if err := c.check(); err != nil {
		f.complete(Result{}, err)
		return f
	}
	if !c.large() {
		f.follow(ctx)
		s.startSmall(ctx, c, f)
		return f
	}
	select {
	case s.client.uploads <- struct{}{}:
	default:
		f.complete(Result{}, annotate(c.op.String(), c.name, &foci.Error{Kind: foci.Busy, Msg: "too many large uploads are in progress", Fix: "try again when an upload has finished"}))
		return f
	}
	ctx, end := context.WithCancelCause(ctx)
	f.onCancel(end)
	go func() {
		defer end(nil)
		res, err := s.writeContent(ctx, c)
		<-s.client.uploads
		f.complete(res, err)
	}()
	return f
}

// maxUploads bounds the goroutines that read large content for PutAsync.
const maxUploads = 16

// admit validates a change, and the bucket into which the change may write content.
func (s *Session) admit(ctx context.Context, c *change) error {
	if err := c.check(); err != nil || c.op == record.OpRemove {
		return err
	}
	return s.checkReuse(ctx, c.name.Bucket)
}

// check validates the change before its content is read.
func (c *change) check() error {
	if c.size > foci.MaxChunks*foci.MaxPayload {
		return foci.Errorf(foci.TooLarge, "the content has %d bytes, the limit is %d", c.size, foci.MaxChunks*foci.MaxPayload)
	}
	if c.condition.Absent && !c.condition.Version.IsZero() {
		return foci.Errorf(foci.Invalid, "conflicting conditions: the object cannot both be absent and have a version")
	}
	if err := checkFence(&c.condition.Fence); err != nil {
		return annotate(c.op.String(), c.name, err)
	}
	return c.name.Validate()
}

// large reports whether the change may need more than one record.
func (c *change) large() bool { return c.content != nil && (c.size < 0 || c.size > foci.MaxPayload) }

// transaction returns the record for the write, without its content and metadata.
func (c *change) transaction() record.Record {
	return record.Record{Entry: record.Entry{Op: c.op}, Name: c.name}
}

// metadata calls the meta callback and validates its result. Call it only after the content has
// been read.
func metadata(meta func() ([]byte, error)) ([]byte, error) {
	if meta == nil {
		return nil, nil
	}
	b, err := meta()
	switch {
	case err != nil && foci.KindOf(err) == foci.Internal:
		return nil, foci.Errorf(foci.Invalid, "the object's metadata cannot be read, nothing was stored: %w", err)
	case err != nil:
		return nil, foci.Errorf(foci.KindOf(err), "the object's metadata cannot be read, nothing was stored: %w", err)
	case len(b) > foci.MaxMetaLen:
		return nil, foci.Errorf(foci.TooLarge, "the metadata has %d bytes, the limit is %d: nothing was stored", len(b), foci.MaxMetaLen)
	}
	// A put hashes its record before it adds the real writer tag, and replicas hash the record afterwards. Each hash omits
	// one tag, so the hashes would differ if the metadata ended with a tag of its own.
	if _, tag := record.CutWriter(b); len(tag) > 0 {
		return nil, &foci.Error{
			Kind: foci.Invalid, Msg: "the metadata ends with bytes that Foci reserves for the writer's name, nothing was stored",
			Fix: "append a byte to the metadata",
		}
	}
	// Resends to a slow replica may need the bytes after the call has returned.
	return bytes.Clone(b), nil
}

// minRereadSize is the smallest payload size, in bytes, at which content is re-read for each attempt
// instead of being buffered.
const minRereadSize = 16 << 10

// startSmall starts a write whose content fits into one record, and completes f when the write has
// finished.
func (s *Session) startSmall(ctx context.Context, c *change, f *Future[Result]) {
	rec := c.transaction()
	from, err := s.read(c, &rec)
	if err != nil {
		f.complete(Result{}, annotate(c.op.String(), c.name, err))
		return
	}
	s.begin(ctx, c.op.String(), rec, c.condition, from, f)
}

// read is [Session.read] for content that is not compressed. Content that can be re-read is
// not buffered: each attempt reads it.
func (c *change) read(rec *record.Record) (from source, err error) {
	if c.mayKeepSource() {
		if from.rereader = rereadable(c.content, c.size); from.rereader == nil {
			from.memory = buffer.Tight(int(c.size))
			rec.Payload = from.memory.B
		}
	} else if c.content != nil {
		rec.Payload = make([]byte, c.size)
	}
	switch {
	case c.content == nil:
	case from.memory != nil:
		_, from.sums, err = frame.ReadSummed(c.content, rec.Payload, 0)
	case from.rereader == nil:
		_, err = io.ReadFull(c.content, rec.Payload)
	case c.meta != nil:
		// The record's hash starts with the metadata, but the metadata callback must run after the
		// content was read. So read the content once here, and again for the hash.
		_, err = io.CopyN(io.Discard, c.content, c.size)
		c.content = io.NewSectionReader(from.rereader, 0, c.size)
	}
	if err := c.finishRead(rec, err); err != nil {
		return source{}, err
	}
	if from.rereader == nil {
		rec.Seal()
	} else if err := sealFrom(rec, c.content, c.size); err != nil {
		return source{}, shortRead(err, c.size)
	}
	return from, nil
}

// finishRead sets the size and the metadata of rec, unless reading the content has failed with readErr.
func (c *change) finishRead(rec *record.Record, readErr error) (err error) {
	if readErr != nil {
		return shortRead(readErr, c.size)
	}
	rec.Size = uint64(c.size)
	rec.Meta, err = metadata(c.meta)
	return err
}

// sealFrom calls [record.Record.SealFrom] with a pooled buffer.
func sealFrom(rec *record.Record, r io.Reader, size int64) error {
	scratch := buffer.New(64 << 10)
	defer scratch.Free()
	return rec.SealFrom(r, size, scratch.B)
}

// large performs a write that may need several records, and waits for its result.
func (s *Session) large(ctx context.Context, c *change) (Result, error) {
	if ctx.Err() != nil {
		return Result{}, annotate(c.op.String(), c.name, canceled(context.Cause(ctx)))
	}
	res, err := s.chunked(ctx, c)
	return res, annotate(c.op.String(), c.name, err)
}

// rereadable returns the next size bytes of r as an [io.ReaderAt], or nil if r cannot be re-read. It
// accepts only types whose Read returns the same bytes as ReadAt: another type may embed an *os.File
// and transform what Read returns.
func rereadable(r io.Reader, size int64) io.ReaderAt {
	if size < 0 {
		return nil
	}
	var seek io.Seeker
	var at io.ReaderAt
	switch r := r.(type) {
	case *os.File:
		if info, err := r.Stat(); err != nil || !info.Mode().IsRegular() {
			return nil
		}
		seek, at = r, r
	case *io.SectionReader:
		seek, at = r, r
	case *bytes.Reader:
		seek, at = r, r
	case *strings.Reader:
		seek, at = r, r
	default:
		return nil
	}
	begin, err := seek.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil
	}
	return io.NewSectionReader(at, begin, size)
}

// shortRead returns the error for content that ends early or cannot be read.
func shortRead(err error, size int64) error {
	if size >= 0 && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)) {
		return foci.Errorf(foci.Invalid, "the content ended before its declared size of %d bytes, nothing was stored", size)
	}
	if foci.KindOf(err) == foci.Canceled {
		return foci.Errorf(foci.Canceled, "canceled before all content was read, nothing was stored: %w", err)
	}
	return foci.Errorf(foci.Invalid, "the content cannot be read, nothing was stored: %w", err)
}

// commit adds the metadata to a record, writes the record and waits for the result. It is the last
// step of an upload or update, and leaves it to the caller to name the operation in errors.
func (s *Session) commit(ctx context.Context, rec record.Record, condition paxos.Condition, meta func() ([]byte, error)) (_ Result, err error) {
	if rec.Meta, err = metadata(meta); err != nil {
		return Result{unsent: true}, err
	}
	s.compressRecord(&rec)
	rec.Seal()
	return s.begin(ctx, "", rec, condition, source{}, nil).await(ctx)
}
