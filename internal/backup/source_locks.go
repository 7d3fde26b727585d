package backup

import (
	"context"
	hexadecimal "encoding/hex"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// A repository holds lock records like other objects, so that a changed lock costs no more than a changed object. A
// lock record names its object only by a hash, and lies in another part. A restore therefore matches the lock records
// to their objects in two passes:
//
//  1. It reads all lock records, and sorts them by the part of their object.
//  2. For each part, it reads the names of the objects that have locks.

// savedLock is the lock of one version.
type savedLock struct {
	object  repo.Key
	version foci.Version
	lock    record.Lock
}

func (l *savedLock) Append(b []byte) []byte {
	return l.lock.Append(codec.AppendVersion(append(b, l.object[:]...), l.version))
}

func (l *savedLock) Decode(r *codec.Reader) {
	r.Fixed(l.object[:])
	l.version = r.Version()
	l.lock.Decode(r)
}

// parseLock decodes the newest record of a lock record's log; see [objectlock.RecordName].
func parseLock(r *record.Record) (l savedLock, err error) {
	var content objectlock.Record
	name, err := hexadecimal.DecodeString(r.Name.Key)
	if err != nil || len(name) != 32+16 || codec.Unmarshal(r.Payload, &content) != nil {
		return l, foci.Errorf(foci.Corrupt, "the lock record %v in the backup is malformed", r.Name)
	}
	return savedLock{repo.Key(name), codec.NewReader(name[32:]).Version(), content.Lock}, nil
}

func (s *stored) locks(ctx context.Context, sel Selection, visit func(*archive.VersionLock) error, lost func(error)) error {
	var buckets []string
	for _, name := range lockedBuckets(&s.m.Description) {
		if sel.Bucket == "" || sel.Bucket == name {
			buckets = append(buckets, rights.LocksOf(name))
		}
	}
	spool := lockSpool{limit: lockMemory, tails: make([][]byte, len(s.m.Parts)), spans: make([][]span, len(s.m.Parts))}
	defer spool.close()
	if err := s.sortLocks(ctx, buckets, sel, &spool, lost); err != nil {
		return err
	}
	selected := selects(sel)
	for i := range s.m.Parts {
		locks, err := spool.read(i)
		if err == nil && len(locks) > 0 {
			// The restore of the objects reports the damage of this catalog.
			_, err = s.each(ctx, i, nil, func(e *repo.Entry) bool { return selected(e) && locks[e.Key] != nil }, func(o *repo.Object) error {
				return visitLocks(ctx, o, locks[o.Key], sel, visit)
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sortLocks adds the locks in the given reserved buckets to the spool.
func (s *stored) sortLocks(ctx context.Context, buckets []string, sel Selection, spool *lockSpool, lost func(error)) error {
	tags, only := map[uint32]bool{repo.AnyBucket: true}, repo.KeyOf(sel.id())
	for _, name := range buckets {
		tags[repo.BucketTag(name)] = true
	}
	for i := range s.m.Parts {
		if s.m.Parts[i].Locks == 0 || len(buckets) == 0 {
			continue
		}
		c, err := s.each(ctx, i, nil, func(e *repo.Entry) bool { return e.Kind == repo.Lock && tags[e.Bucket] }, func(o *repo.Object) error {
			r, err := o.Read(ctx, len(o.Pieces)-1)
			if isDamage(err) {
				lost(lostLocks(1, withName(ctx, o, err)))
				return nil
			}
			if err != nil || !slices.Contains(buckets, r.Name.Bucket) || r.Op.IsTombstone() {
				return err
			}
			l, err := parseLock(r)
			if err != nil || l.lock == (record.Lock{}) || sel.Key != "" && l.object != only {
				return err
			}
			return spool.add(&l)
		})
		if err != nil {
			return err
		}
		if c.Partial {
			lost(lostLocks(s.m.Parts[i].Locks, c.Damage))
		}
	}
	return nil
}

// lostLocks returns the error for damage that has destroyed up to n locks.
func lostLocks(n uint64, damage error) error {
	return fmt.Errorf("object locks are lost (at most %d), so their versions are not protected until you set the locks again: %w", n, damage)
}

func visitLocks(ctx context.Context, o *repo.Object, locks []savedLock, sel Selection, visit func(*archive.VersionLock) error) error {
	name, err := o.Name(ctx)
	if err != nil || name == (foci.Name{}) || !sel.has(name) { // An object without a readable name is not restored.
		return err
	}
	for _, l := range locks {
		v := archive.VersionLock{Bucket: name.Bucket, Key: name.Key, Version: l.version.String(), Mode: l.lock.Mode, Until: l.lock.Until, Hold: l.lock.Hold}
		if err := visit(&v); err != nil {
			return err
		}
	}
	return nil
}

// lockMemory is the size of the locks that a restore keeps in memory.
const lockMemory = 32 << 20

// lockSpool holds locks by part, in memory and in a temporary file.
type lockSpool struct {
	limit int
	held  int      // held is the size of all tails.
	tails [][]byte // tails holds the locks of each part that are not in the file.
	spans [][]span
	file  *vfs.TempFile
	size  int64
}

func (s *lockSpool) add(l *savedLock) (err error) {
	tail := &s.tails[repo.PartOf(l.object.Prefix(), len(s.tails))]
	before := len(*tail)
	*tail = l.Append(*tail)
	if s.held += len(*tail) - before; s.held < s.limit {
		return nil
	}
	if s.file == nil {
		if s.file, err = vfs.CreateTemp("foci-locks-"); err != nil {
			return spoolError(err)
		}
	}
	for i, b := range s.tails {
		if _, err := s.file.Write(b); err != nil {
			return spoolError(err)
		}
		s.spans[i] = append(s.spans[i], span{s.size, int64(len(b))})
		s.tails[i], s.size = nil, s.size+int64(len(b))
	}
	s.held = 0
	return nil
}

// read returns the locks of a part, by object.
func (s *lockSpool) read(part int) (map[repo.Key][]savedLock, error) {
	all := s.tails[part]
	for _, at := range s.spans[part] {
		b := make([]byte, at.length)
		if _, err := s.file.ReadAt(b, at.offset); err != nil {
			return nil, spoolError(err)
		}
		all = append(all, b...)
	}
	locks := map[repo.Key][]savedLock{}
	for r := codec.NewReader(all); r.More(); {
		var l savedLock
		if l.Decode(r); r.Bad() {
			return nil, spoolError(foci.Errorf(foci.Corrupt, "a lock is malformed"))
		}
		locks[l.object] = append(locks[l.object], l)
	}
	return locks, nil
}

func (s *lockSpool) close() {
	if s.file != nil {
		_ = s.file.Close() // The content is no longer needed.
	}
}

func spoolError(err error) error {
	return &foci.Error{Kind: foci.Internal, Msg: "the temporary file of object locks failed", Err: err, Fix: "set TMPDIR to a directory with enough free space"}
}
