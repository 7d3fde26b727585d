package backup

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// volumeSaver brings the parts of one file system up to date. The sum of a block is its version, because a block never
// changes. The sum of any other object is a hash of its content, because [fscopy.History.Export] rewrites the pages.
type volumeSaver struct {
	*updating
	bucket  string
	hashKey []byte // hashKey is nil until an encrypted object needs it.
	// missing holds the wanted blocks that the bucket lacks.
	missing []fsformat.BlockID
}

// listedBlock is a block that the backup needs.
type listedBlock struct {
	id      fsformat.BlockID
	version foci.Version
}

// saveVolume saves a file system and its snapshots as of one moment.
func (b *updating) saveVolume(ctx context.Context, bucket string) (archive.FileSystem, error) {
	s, saved := &volumeSaver{updating: b, bucket: bucket}, archive.FileSystem{Bucket: bucket}
	snap, err := b.takeCopy(ctx, &saved, b.Progress)
	if err != nil {
		return saved, err
	}
	defer snap.Close()
	tree, err := snap.Tree(ctx)
	if err != nil {
		return saved, err
	}
	history, err := snap.History(ctx, tree)
	if err != nil {
		return saved, err
	}
	parts := make([][]listedBlock, s.divide(len(history.Blocks)))
	err = s.listBlocks(ctx, history.Blocks, parts)
	for i := 0; i < len(parts) && err == nil; i++ {
		err = s.saveBlocks(ctx, 1+i, parts[i])
	}
	if err == nil {
		err = snap.Release(ctx)
	}
	if err == nil {
		err = s.saveMetadata(ctx, history)
	}
	if err != nil {
		return saved, err
	}
	saved.Snapshots = len(history.Snapshots())
	// The blocks of a snapshot that was removed during the backup may be missing, which does not count as damage.
	lost := slices.DeleteFunc(s.missing, func(id fsformat.BlockID) bool { return !history.Needs(id) })
	b.warnOfDamage(bucket, tree.Damaged, len(lost))
	for _, name := range history.Damaged() {
		text := b.omit(bucket, "snapshot %q of file system %s is damaged and was saved as it is", name, bucket)
		b.warn("%s: run foci fs check %s", text, bucket)
	}
	return saved, nil
}

// divide makes sure that the draft has enough parts for the blocks, and returns the number of those parts.
func (s *volumeSaver) divide(blocks int) (n int) {
	n = partsFor(uint64(blocks), 1)
	s.draft.Update(func(m *repo.Manifest) {
		v := m.Volumes[s.bucket]
		if has := len(v.Parts) - 1; has*maxGrowth >= n {
			n = has
			return
		}
		v.Parts = repo.NewVolume(n).Parts
		m.Volumes[s.bucket] = v
	})
	return n
}

func (s *volumeSaver) keyOf(key string) repo.Key {
	return repo.KeyOf(foci.ObjectID(foci.Name{Bucket: s.bucket, Key: key}))
}

// listBlocks distributes the sorted blocks among the parts.
func (s *volumeSaver) listBlocks(ctx context.Context, blocks []fsformat.BlockID, parts [][]listedBlock) error {
	session := peer.With(s.client.Session(client.SessionOptions{Timeout: requestTimeout}), peer.Options{FileSystem: wire.AccessAccepted})
	o, listed := client.ListOptions{Prefix: fsformat.BlockPrefix}, make([]bool, len(blocks))
	err := s.retry(ctx, func() string { return "the blocks of file system " + s.bucket }, func(int) error {
		for item, err := range session.List(ctx, s.bucket, o) {
			if err != nil {
				return err
			}
			o.After = item.Key // A retry continues here.
			id, ok := fsformat.ParseBlockKey(item.Key)
			if i, needed := slices.BinarySearchFunc(blocks, id, fscopy.CompareBlocks); ok && needed {
				at := repo.PartOf(s.keyOf(item.Key).Prefix(), len(parts))
				parts[at], listed[i] = append(parts[at], listedBlock{id, item.Version}), true
			}
		}
		return nil
	})
	for i, id := range blocks {
		if !listed[i] {
			s.missing = append(s.missing, id)
		}
	}
	return err
}

// volumePart is a part of a file system whose objects are being visited.
type volumePart struct {
	*partEditor
	bucket string
	unseen map[repo.Key]*repo.Entry // unseen holds the entries that were neither kept nor replaced.
}

func (s *volumeSaver) open(ctx context.Context, part int) (*volumePart, error) {
	e, err := s.edit(ctx, true, func(m *repo.Manifest) *repo.Part { return &m.Volumes[s.bucket].Parts[part] })
	if err != nil {
		return nil, err
	}
	p := &volumePart{e, s.bucket, make(map[repo.Key]*repo.Entry, len(e.Entries))}
	for i := range e.Entries {
		p.unseen[e.Entries[i].Key] = &e.Entries[i]
	}
	return p, nil
}

// keep keeps the entry of an object if that entry has the given sum.
func (p *volumePart) keep(key repo.Key, sum record.Sum) bool {
	e := p.unseen[key]
	if e == nil || e.Sum != sum || p.isDue(e) {
		return false
	}
	delete(p.unseen, key)
	return true
}

// add stores an object as a series of records.
func (p *volumePart) add(ctx context.Context, o fscopy.Object, sum record.Sum) error {
	b, n := p.backup, foci.Name{Bucket: p.bucket, Key: o.Key}
	id, sealWith := foci.ObjectID(n), b.sealWith(p.bucket, o.SealedWith)
	e := repo.Entry{Key: repo.KeyOf(id), Sum: sum, Kind: repo.Live, Bucket: repo.BucketTag(p.bucket)}
	for op, rest := record.OpPut, o.Data; op == record.OpPut || len(rest) > 0; op = record.OpAppend {
		r := record.Record{ID: id, Name: n, Payload: rest[:min(len(rest), foci.MaxPayload)]}
		r.Entry = record.Entry{Op: op, Version: foci.Version{Time: int64(1 + len(e.Pieces))}, Size: uint64(len(r.Payload)), Encryption: record.EncryptWith(sealWith)}
		r.Seal()
		piece, err := p.Add(ctx, &r, sealWith, b.newKey(ctx))
		if err != nil {
			return err
		}
		e.Pieces, rest = append(e.Pieces, piece), rest[len(r.Payload):]
	}
	b.Progress.Bytes.Add(int64(len(o.Data)))
	b.Progress.Objects.Add(1)
	delete(p.unseen, e.Key)
	p.Set(e)
	return p.flushIfLarge(ctx)
}

// finish deletes the entries of the objects that are gone, and stores the part.
func (p *volumePart) finish(ctx context.Context) error {
	for key := range p.unseen {
		p.Delete(key)
	}
	return p.flush(ctx)
}

func sumOfVersion(v foci.Version) record.Sum { return record.Sum{Lo: v.Nonce, Hi: uint64(v.Time)} }

func (s *volumeSaver) saveBlocks(ctx context.Context, part int, blocks []listedBlock) error {
	p, err := s.open(ctx, part)
	if err != nil {
		return err
	}
	var wanted []fsformat.BlockID
	for _, block := range blocks {
		if !p.keep(s.keyOf(block.id.Key()), sumOfVersion(block.version)) {
			wanted = append(wanted, block.id)
		}
	}
	missing, err := s.readBlocks(ctx, s.bucket, wanted, s.Parallel, func(o fscopy.Object) error { return p.add(ctx, o, sumOfVersion(o.Version)) })
	if err != nil {
		return err
	}
	s.missing = append(s.missing, missing...)
	return p.finish(ctx)
}

func (s *volumeSaver) saveMetadata(ctx context.Context, history *fscopy.History) error {
	p, err := s.open(ctx, 0)
	if err != nil {
		return err
	}
	err = history.Export(ctx, func(o fscopy.Object) error {
		sum, err := s.hash(ctx, o)
		if err != nil || p.keep(s.keyOf(o.Key), sum) {
			return err
		}
		return p.add(ctx, o, sum)
	})
	if err != nil {
		return err
	}
	return p.finish(ctx)
}

// hash returns the sum of a metadata object. The hash of an encrypted object is keyed with a secret, because a reader
// of the catalog could otherwise confirm a guess of a name or of a small file.
func (s *volumeSaver) hash(ctx context.Context, o fscopy.Object) (record.Sum, error) {
	var key []byte
	name := s.sealWith(s.bucket, o.SealedWith)
	if name != "" {
		if err := s.loadHashKey(ctx, name); err != nil {
			return record.Sum{}, err
		}
		key = s.hashKey
	}
	h := hmac.New(sha256.New, key)
	_, _ = h.Write(append([]byte(name), 0)) // never fails
	_, _ = h.Write(o.Data)
	sum := h.Sum(nil)
	return record.Sum{Lo: binary.LittleEndian.Uint64(sum), Hi: binary.LittleEndian.Uint64(sum[8:])}, nil
}

// loadHashKey unwraps the file system's hash key. If that fails, it creates a key under the named master key, and all
// encrypted metadata counts as changed.
func (s *volumeSaver) loadHashKey(ctx context.Context, name string) error {
	if s.hashKey != nil {
		return nil
	}
	var old *archive.WrappedKey
	s.draft.Update(func(m *repo.Manifest) { old = m.Volumes[s.bucket].HashKey })
	for _, d := range s.peer.Layout().DataKeys {
		if old == nil || d.ID != old.DataKey {
			continue
		}
		if k, err := s.peer.BackupKey(ctx, &d, old.Wrapped); err == nil {
			s.hashKey = k.Key
			return nil
		}
	}
	key, wrapped, err := s.newKey(ctx)(name)
	if err != nil {
		return err
	}
	s.hashKey = key
	s.draft.Update(func(m *repo.Manifest) {
		v := m.Volumes[s.bucket]
		v.HashKey = &wrapped
		m.Volumes[s.bucket] = v
	})
	return nil
}
