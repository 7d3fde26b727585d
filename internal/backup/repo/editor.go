package repo

import (
	"cmp"
	"context"
	"hash/crc32"
	"slices"

	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/protocol/record"
)

// These limits bound the work of a restore, however many backups came before.
const (
	// maxLayers is the largest number of layers of a catalog.
	maxLayers = 8
	// packSize is the size at which a pack is stored. A pack is uploaded with one request, so no multipart upload is
	// ever left open.
	packSize = 16 << 20
	// maxSmallPacks is the largest number of small packs that a part takes over from its parent. A pack is small if it
	// is below a quarter of packSize.
	maxSmallPacks = 32
	// maxChanges is the number of changed entries after which [Editor.ShouldFlush] reports true.
	maxChanges = 1 << 18
)

// Editor changes the catalog of a part. The embedded catalog shows the changes after [Editor.Flush].
type Editor struct {
	*Catalog
	draft *Draft

	retired map[uint32]bool // retired holds the packs whose records must be saved again.
	packer  archive.Packer
	next    uint32 // next is the number of the pack in packer.
	changes []Entry
	unsaved int64 // unsaved is the size of the records that were added since the last flush.
}

// Edit loads the catalog of a part for changes.
func (d *Draft) Edit(ctx context.Context, p Part) (*Editor, error) {
	p.Layers = slices.Clone(p.Layers)
	c, err := loadWith(d.store, p, func(file Layer) (layer, error) {
		l, err := readLayer(ctx, d.store, &p, file)
		p.Layers[slices.Index(p.Layers, file)].CRC32C = l.crc // A layer from an older backup gets its CRC here.
		return l, err
	})
	if err != nil {
		return nil, err
	}
	e := &Editor{Catalog: c, draft: d, retired: map[uint32]bool{}}
	if n := len(c.packs); n > 0 {
		e.next = c.packs[n-1].number + 1
	}
	return e, nil
}

// Retire chooses the packs that the new backup stops using: the packs that are missing or marked as damaged, the packs
// that are mostly garbage, and the smallest packs if there are too many. It returns the number of missing and damaged packs.
// The caller must then replace or delete each entry with a piece that is not [Editor.Usable].
func (e *Editor) Retire(ctx context.Context) (missing int, err error) {
	if len(e.packs) == 0 {
		return 0, nil
	}
	sizes, err := SizesIn(ctx, e.store, dataDir+"/"+e.part.Dir)
	var small []pack
	for i, used := range e.usedBytes() {
		switch p := e.packs[i]; {
		case sizes[p.name] != int64(p.size), e.draft.markers[e.part.path(p.name)]:
			e.retired[p.number] = true
			missing++
		case 2*used < int64(p.size):
			e.retired[p.number] = true
		case p.size < packSize/4:
			small = append(small, p)
		}
	}
	if len(small) > maxSmallPacks {
		slices.SortFunc(small, func(a, b pack) int { return cmp.Compare(a.size, b.size) })
		for _, p := range small[:len(small)-maxSmallPacks/2] {
			e.retired[p.number] = true
		}
	}
	return missing, err
}

// Usable reports whether a new entry may refer to a piece of the catalog.
func (e *Editor) Usable(p *Piece) bool { return len(e.retired) == 0 || !e.retired[p.pack] }

// Add stores a record, encrypted under the named master key unless the name is empty. The caller sets the piece's tag.
func (e *Editor) Add(ctx context.Context, r *record.Record, name string, newKey archive.NewKeyFunc) (Piece, error) {
	p := Piece{pack: e.next, offset: uint32(len(e.packer.Data))}
	frame, err := e.packer.Add(r, name, newKey)
	if err != nil {
		return p, err
	}
	p.length, p.checksum = uint32(len(frame)), archive.FrameChecksum(frame)
	if r.Op == record.OpChunk {
		p.Flags |= Chunk
	}
	if name == "" && r.HoldsContent() {
		p.Flags |= Plain
	}
	if e.unsaved += p.Size(); len(e.packer.Data) >= packSize {
		err = e.storePack(ctx)
	}
	return p, err
}

func (e *Editor) storePack(ctx context.Context) error {
	if len(e.packer.Data) == 0 {
		return nil
	}
	name, err := e.draft.put(ctx, &e.part, ".pack", e.packer.Data)
	if err != nil {
		return err
	}
	e.packs = append(e.packs, pack{e.next, name, uint32(len(e.packer.Data)), e.packer.Keys})
	e.next++
	e.packer.Reset()
	return nil
}

// Set adds or replaces an entry. Between two flushes, Set and Delete may be called only once for each key.
func (e *Editor) Set(entry Entry) { e.changes = append(e.changes, entry) }

// Delete deletes an entry.
func (e *Editor) Delete(k Key) { e.Set(Entry{Key: k, Kind: deleted}) }

// ShouldFlush reports whether many entries have changed since the last flush, or at least the given number of bytes
// were added.
func (e *Editor) ShouldFlush(bytes int64) bool {
	return e.unsaved >= bytes || len(e.changes) >= maxChanges
}

// Flush stores the changes, and returns the part for the manifest. Call it only between two objects, because it
// forgets the packs that no entry uses. After an error, the editor must not be used.
func (e *Editor) Flush(ctx context.Context) (Part, error) {
	if len(e.changes) == 0 {
		return e.part, nil
	}
	if err := e.storePack(ctx); err != nil {
		return Part{}, err
	}
	slices.SortFunc(e.changes, func(a, b Entry) int { return a.Key.Compare(b.Key) })
	for i := range e.changes {
		e.changes[i].layer = uint8(len(e.part.Layers))
	}
	all := merge(e.all, e.changes)
	level := e.chooseLevel(all)
	var top layer
	if level == 0 {
		all = slices.DeleteFunc(all, isDeleted)
		top.entries = all[:0] // Reuse the slice. The layer has every entry, so a copy would raise the peak memory.
	}
	for i := range all {
		if int(all[i].layer) >= level {
			all[i].layer = uint8(level)
			top.entries = append(top.entries, all[i])
		}
	}
	e.setEntries(all)
	for i, used := range e.usedBytes() {
		if used > 0 {
			top.packs = append(top.packs, e.packs[i])
		}
	}
	b := top.encode()
	name, err := e.draft.put(ctx, &e.part, ".cat", b)
	file := Layer{Name: name, Size: int64(len(b)), SHA256: checksum(b), CRC32C: crc32.Checksum(b, castagnoli)}
	e.part.Layers = append(e.part.Layers[:level:level], file)
	e.packs, e.changes, e.unsaved = top.packs, nil, 0
	e.count()
	return e.part, err
}

// chooseLevel returns the position of the new top layer, which replaces all layers from that position on.
func (e *Editor) chooseLevel(all []Entry) int {
	upper := 0
	for i := range all {
		if all[i].layer > 0 {
			upper++
		}
	}
	switch n := len(e.part.Layers); {
	case 3*upper > len(all):
		return 0
	case n == maxLayers:
		return 1
	default:
		return n
	}
}
