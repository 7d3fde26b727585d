package repo

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
)

// Share is a fraction of a repository's files. Each file has a fixed position on a ring of 64 bits, so consecutive
// shares cover every file, even if backups are added or removed meanwhile. The files of a part are neighbors on that
// ring, so a share needs only a few catalogs.
type Share struct {
	First uint64 // First is the first position.
	Span  uint64 // Span is the distance to the last position, which may wrap around.
}

// ShareAt returns the share that begins at a position and is one of n equal shares.
func ShareAt(first uint64, n int) Share { return Share{first, math.MaxUint64 / uint64(n)} }

// Next returns the position after the share.
func (s Share) Next() uint64 { return s.First + s.Span + 1 }

func (s Share) has(position uint64) bool { return position-s.First <= s.Span }

func (s Share) overlaps(other Share) bool { return s.has(other.First) || other.has(s.First) }

// place returns the position within the share of the file with the given name.
func (s Share) place(name string) uint64 {
	sum := sha256.Sum256([]byte(name))
	hash := binary.BigEndian.Uint64(sum[:])
	if s.Span == math.MaxUint64 {
		return hash
	}
	return s.First + hash%(s.Span+1)
}

// Verified is the result of [VerifyShare].
type Verified struct {
	Files int
	Bytes int64
	// Damaged lists the paths of the data files that are missing or damaged. All of them are marked.
	Damaged []string
	// Marked counts the files in Damaged that had no marker yet.
	Marked int
}

// VerifyShare takes a result of [List], and verifies one share of the files that its finished backups need. It reads
// each file once, and needs no keys. It marks the damaged files, removes the markers of intact files, and replaces a
// damaged copy of a manifest. The parallel argument limits the number of packs in memory.
//
// Outside the share, it verifies the files that a listing shows to be missing or too short. It also verifies the marked
// files, because an operator may have replaced them with intact copies.
func VerifyShare(ctx context.Context, s Store, all []Backup, share Share, parallel int) (Verified, error) {
	marked, err := readMarkers(ctx, s)
	if err != nil {
		return Verified{}, err
	}
	roots, err := SizesIn(ctx, s, "backups")
	if err != nil {
		return Verified{}, err
	}
	v := &shareVerifier{store: s, share: share, markers: marked, parallel: parallel}
	dirs := map[string]*sharedDir{}
	for _, b := range all {
		if !b.Complete || b.Manifest == nil {
			continue
		}
		lostCopy := b.Manifest.Schedule != "" && roots[b.ID+copySuffix] == 0 // A backup that no schedule made may never have had a second copy of its manifest.
		if lostCopy || share.has(ShareAt(0, 1).place(b.ID)) {
			if err := repairCopy(ctx, s, b.ID, lostCopy); err != nil {
				return v.result, err
			}
		}
		v.addParts(dirs, b.Manifest.Parts)
		for _, volume := range b.Manifest.Volumes {
			v.addParts(dirs, volume.Parts[:1])
			v.addParts(dirs, volume.Parts[1:])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(dirs)) {
		if err := v.verifyDir(ctx, dirs[name]); err != nil {
			return v.result, err
		}
	}
	return v.result, nil
}

// repairCopy replaces the second copy of a manifest if only that copy is damaged or lost. The manifest itself is never
// rewritten, because that could bring back a backup that another process has just removed.
func repairCopy(ctx context.Context, s Store, id string, lost bool) error {
	r := root{id: id}
	_, _, err := r.readFile(ctx, s, rootPath(id, copySuffix))
	if err == nil || isMissing(err) && !lost {
		return nil
	}
	if !isMissing(err) && !IsDamage(err) && foci.KindOf(err) != foci.Invalid { // A flipped bit in the format number gives Invalid.
		return err
	}
	_, intact, err := r.read(ctx, s)
	if intact != nil {
		return s.Put(ctx, rootPath(id, copySuffix), intact)
	}
	if isMissing(err) || IsDamage(err) { // List reports a damaged manifest.
		return nil
	}
	return err
}

type shareVerifier struct {
	store    Store
	share    Share
	markers  damageMarkers
	parallel int

	mu     sync.Mutex
	result Verified // guarded by mu
}

// sharedDir holds the layers that the backups have in the directory of one part.
type sharedDir struct {
	part      Part  // part has only its directory.
	positions Share // positions is the range in which the part's files lie.
	layers    map[string]Layer
	tops      map[string]bool // tops holds the layers that are the top layer of some backup.
}

// sharedPack is a pack to verify, with the pack's records from all layers.
type sharedPack struct {
	pack
	needed bool             // needed reports that a top layer lists the pack.
	pieces map[uint32]Piece // pieces is keyed by offset.
}

// addParts adds parts that divide the ring.
func (v *shareVerifier) addParts(dirs map[string]*sharedDir, parts []Part) {
	positions := ShareAt(0, len(parts))
	for _, p := range parts {
		if len(p.Layers) > 0 {
			d := dirs[p.Dir]
			if d == nil {
				d = &sharedDir{Part{Dir: p.Dir}, positions, map[string]Layer{}, map[string]bool{}}
				dirs[p.Dir] = d
			}
			for _, l := range p.Layers {
				d.layers[l.Name] = l
			}
			d.tops[p.Layers[len(p.Layers)-1].Name] = true
		}
		positions.First = positions.Next()
	}
}

func (v *shareVerifier) verifyDir(ctx context.Context, d *sharedDir) error {
	sizes, err := SizesIn(ctx, v.store, dataDir+"/"+d.part.Dir)
	if err != nil {
		return err
	}
	isDue := func(p pack) bool {
		return v.share.has(d.positions.place(p.name)) || sizes[p.name] < int64(p.size) || v.markers[d.part.path(p.name)]
	}
	// The top layers list all packs. Verifying a pack also needs the locations of its records, which can be in any layer.
	needsRecords := v.share.overlaps(d.positions) || v.markers.concern(&d.part)
	packs := map[string]*sharedPack{}
	for _, file := range d.layers {
		if !needsRecords && !d.tops[file.Name] && sizes[file.Name] >= file.Size {
			continue
		}
		l, err := readLayer(ctx, v.store, &d.part, file)
		if err := v.note(ctx, d.part.path(file.Name), file.Size, err); err != nil {
			return err
		}
		addPacks(packs, &l, d.tops[file.Name], isDue)
	}
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(v.parallel)
	for _, p := range packs {
		if p.needed {
			file := d.part.path(p.name)
			eg.Go(func() error { return v.note(ctx, file, int64(p.size), v.verifyPack(ctx, file, p)) })
		}
	}
	return eg.Wait()
}

// addPacks adds a layer's packs that are due, and the layer's pieces in those packs.
func addPacks(packs map[string]*sharedPack, l *layer, isTop bool, isDue func(pack) bool) {
	byNumber := map[uint32]*sharedPack{}
	for _, p := range l.packs {
		if !isDue(p) {
			continue
		}
		if packs[p.name] == nil {
			packs[p.name] = &sharedPack{pack: p, pieces: map[uint32]Piece{}}
		}
		shared := packs[p.name]
		shared.needed = shared.needed || isTop
		byNumber[p.number] = shared
	}
	for i := range l.entries {
		for _, piece := range l.entries[i].Pieces {
			if p := byNumber[piece.pack]; p != nil {
				p.pieces[piece.offset] = piece
			}
		}
	}
}

func (v *shareVerifier) verifyPack(ctx context.Context, file string, p *sharedPack) error {
	b, err := v.store.Get(ctx, file, 0, int64(p.size))
	if err != nil {
		return damaged(v.store, file, err)
	}
	if len(b) < int(p.size) {
		return corrupt("the file is truncated")
	}
	unpacker := archive.Unpacker{Keys: p.keys}
	for _, piece := range p.pieces {
		if int64(piece.offset)+piece.Size() > int64(len(b)) {
			return corrupt("a record lies outside the file")
		}
		frame := b[piece.offset:][:piece.length]
		if _, err := unpacker.Record(frame); err != nil || archive.FrameChecksum(frame) != piece.checksum {
			return corrupt("the record at byte %d is damaged", piece.offset)
		}
	}
	if v.markers[file] { // A draft may use other records, so the marker is removed only if the whole pack is intact.
		return scanPack(ctx, v.store, file, int64(p.size), func(f *archive.Frame) error { return f.Damage })
	}
	return nil
}

// note records the result of reading a data file, and updates the file's marker. It returns the errors that are not damage.
func (v *shareVerifier) note(ctx context.Context, file string, size int64, result error) (err error) {
	switch {
	case result != nil && !IsDamage(result):
		return result
	case result != nil && !v.markers[file]:
		err = v.store.Put(ctx, damageMarkerOf(file), []byte(damageMarkerText))
	case result == nil && v.markers[file]:
		err = Tidy(ctx, v.store, damageMarkerOf(file))
	}
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.result.Files++
	v.result.Bytes += size
	if result != nil {
		v.result.Damaged = append(v.result.Damaged, file)
		if !v.markers[file] {
			v.result.Marked++
		}
	}
	return nil
}
