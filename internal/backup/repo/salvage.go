package repo

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
)

// AnyBucket is the value of [Entry.Bucket] in a damaged catalog, whose tags cannot be trusted.
const AnyBucket = 0

// Salvage is like [Load], but corrects one flipped bit in each layer that has a CRC. After any other damage, it returns
// the usable entries, and sets [Catalog.Damage]:
//
//  1. If the layers are still well formed and add up to the part's totals, it returns all entries. If this test misses
//     damage, a reader still gets no wrong content, because [Object.Read] compares each record with its key and its
//     checksum.
//  2. Otherwise it returns the layers above the highest damaged layer, and sets [Catalog.Partial]. An entry in a lower
//     layer is useless, because the damaged layer may have replaced or deleted it.
func Salvage(ctx context.Context, s Store, p Part) (*Catalog, error) {
	c, damage := loadWith(s, p, func(file Layer) (layer, error) { return readCorrected(ctx, s, &p, file) })
	if damage == nil {
		c.salvages = true
	}
	if !IsDamage(damage) {
		return c, damage
	}
	c, err := loadUnverified(ctx, s, p)
	for upper := p; IsDamage(err); {
		upper.Layers = upper.Layers[1:] // A catalog without layers always loads.
		if c, err = Load(ctx, s, upper); err == nil {
			c.Partial = true
			c.count()
			c.Missing = p.Counts.Objects - min(p.Counts.Objects, c.part.Counts.Objects)
			c.part = p
		}
	}
	if err != nil {
		return nil, err
	}
	c.Damage, c.salvages = damage, true
	return c, nil
}

// loadUnverified loads a catalog whose layers may differ from their checksums, and compares it with the part's totals.
func loadUnverified(ctx context.Context, s Store, p Part) (*Catalog, error) {
	topIntact := false
	c, err := loadWith(s, p, func(file Layer) (layer, error) {
		b, err := s.Get(ctx, p.path(file.Name), 0, file.Size)
		if err != nil {
			return layer{}, damaged(s, p.path(file.Name), err)
		}
		topIntact = checksum(b) == file.SHA256
		return parseLayer(b)
	})
	if err != nil {
		return nil, err
	}
	// Nothing verifies the keys of the packs, and a damaged key would look like a missing master key.
	if !topIntact && slices.ContainsFunc(c.packs, func(f pack) bool { return len(f.keys) > 0 }) {
		return nil, corrupt("the keys of the packs may be damaged")
	}
	c.count()
	if c.part.Counts != p.Counts || c.part.Locks != p.Locks || c.part.Size != p.Size {
		return nil, corrupt("the catalog does not match its totals")
	}
	for i := range c.Entries {
		c.Entries[i].Bucket = AnyBucket
	}
	return c, nil
}

// LostNames finds the objects that a partial catalog has no entry for, although its packs have an intact record of
// them. It calls visit once for each such object. Some of these objects may have been deleted before the backup.
// LostNames reads all packs of the part.
func (c *Catalog) LostNames(ctx context.Context, visit func(foci.Name) error) error {
	packs, err := c.possiblePacks(ctx)
	if err != nil {
		return err
	}
	seen := map[Key]bool{}
	for _, f := range packs {
		err := scanPack(ctx, c.store, c.part.path(f.name), int64(f.size), func(f *archive.Frame) error {
			if f.Damage != nil || f.Record.ID != foci.ObjectID(f.Record.Name) { // A chunk has an ID of its own.
				return nil
			}
			key := KeyOf(f.Record.ID)
			if _, listed := Search(c.all, key); listed || seen[key] {
				return nil
			}
			seen[key] = true
			return visit(f.Record.Name)
		})
		if err != nil && DamagedFile(err) == "" {
			return err
		}
	}
	return nil
}

// possiblePacks returns the packs of the catalog. If the top layer is damaged, it returns all packs in the part's directory
// that are not from a later backup.
func (c *Catalog) possiblePacks(ctx context.Context) (packs []pack, err error) {
	if len(c.packs) > 0 {
		return c.packs, nil
	}
	newest := dataName.FindStringSubmatch(c.part.Layers[len(c.part.Layers)-1].Name)[1] // The manifest has validated the name.
	sizes, err := SizesIn(ctx, c.store, dataDir+"/"+c.part.Dir)
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		match, size := dataName.FindStringSubmatch(name), sizes[name]
		if match != nil && match[1] <= newest && strings.HasSuffix(name, ".pack") && size > 0 && size <= packSize+archive.MaxFrame {
			packs = append(packs, pack{name: name, size: uint32(size)})
		}
	}
	return packs, err
}

// Name returns the name of the object, which even a damaged frame may still have. It returns the zero name if no frame has a
// name that matches the object's key.
func (o *Object) Name(ctx context.Context) (foci.Name, error) {
	for _, i := range o.Records() {
		frame := o.frames[i]
		if frame == nil {
			if err := o.reader.fetch(ctx, []slot{{&o.Pieces[i], &frame}}); err != nil && !IsDamage(err) {
				return foci.Name{}, err
			}
		}
		if r := archive.Outline(frame); r != nil && KeyOf(foci.ObjectID(r.Name)) == o.Key {
			return r.Name, nil
		}
	}
	return foci.Name{}, nil
}
