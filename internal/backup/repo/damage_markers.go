package repo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/backup/archive"
)

// A backup does not read the packs that it shares with earlier backups, so only a verification notices their damage.
// The verification leaves a marker for each damaged file. The marker of data/PART/NAME is the file damaged/PART/NAME.

const (
	dataDir          = "data"
	damageMarkersDir = "damaged"
	damageMarkerText = "A verification has found damage in the data file with this name. New backups do not use that file.\n"
)

// damageMarkers holds the paths of the data files that are marked as damaged.
type damageMarkers map[string]bool

func damageMarkerOf(file string) string { return damageMarkersDir + strings.TrimPrefix(file, dataDir) }

func readMarkers(ctx context.Context, s Store) (damageMarkers, error) {
	all := damageMarkers{}
	err := s.List(ctx, damageMarkersDir, func(name string, _ int64) error {
		all[dataDir+strings.TrimPrefix(name, damageMarkersDir)] = true
		return nil
	})
	return all, err
}

// concern reports whether any file in the directory of a part is marked.
func (m damageMarkers) concern(p *Part) bool {
	for file := range m {
		if strings.HasPrefix(file, p.path("")) {
			return true
		}
	}
	return false
}

// affect reports whether a backup needs a marked file. The argument known caches earlier results, keyed by the path of
// a top layer.
func (m damageMarkers) affect(ctx context.Context, s Store, backup *Manifest, known map[string]bool) (bool, error) {
	for p := range backup.AllParts() {
		if len(p.Layers) == 0 || !m.concern(&p) {
			continue
		}
		top := p.Layers[len(p.Layers)-1]
		affected, ok := known[p.path(top.Name)]
		if !ok {
			l, err := readLayer(ctx, s, &p, top)
			if err != nil && !IsDamage(err) {
				return false, err
			}
			affected = err != nil || slices.ContainsFunc(l.packs, func(f pack) bool { return m[p.path(f.name)] })
			known[p.path(top.Name)] = affected
		}
		if affected || slices.ContainsFunc(p.Layers, func(l Layer) bool { return m[p.path(l.Name)] }) {
			return true, nil
		}
	}
	return false, nil
}

// fileDamage is the error for a damaged data file.
type fileDamage struct {
	error
	file string
}

func (e *fileDamage) Unwrap() error { return e.error }

// DamagedFile returns the path of the data file whose damage an error describes, or "".
func DamagedFile(err error) string {
	if damage, ok := errors.AsType[*fileDamage](err); ok {
		return damage.file
	}
	return ""
}

// UpdateMarkers records the result of verifying a backup. It marks the given damaged files, whose paths must come from
// [DamagedFile]. It removes the markers of the backup's other files if those files have been replaced by intact copies.
func UpdateMarkers(ctx context.Context, s Store, backup *Manifest, damaged map[string]bool) error {
	others, err := readMarkers(ctx, s)
	if err != nil {
		return err
	}
	for file := range damaged {
		if others[file] {
			delete(others, file)
		} else if err := s.Put(ctx, damageMarkerOf(file), []byte(damageMarkerText)); err != nil {
			return err
		}
	}
	for p := range backup.AllParts() {
		if !others.concern(&p) {
			continue
		}
		if err := others.removeOutdated(ctx, s, p); err != nil && !IsDamage(err) {
			return err
		}
	}
	return nil
}

// removeOutdated removes the markers of a part's intact files. It reads each marked pack completely, because another backup
// may use records that this part does not use.
func (m damageMarkers) removeOutdated(ctx context.Context, s Store, p Part) error {
	c, err := Load(ctx, s, p)
	if err != nil {
		return err
	}
	var intact []string
	for _, l := range p.Layers {
		if m[p.path(l.Name)] {
			intact = append(intact, p.path(l.Name))
		}
	}
	for _, f := range c.packs {
		if !m[p.path(f.name)] {
			continue
		}
		err := scanPack(ctx, s, p.path(f.name), int64(f.size), func(f *archive.Frame) error { return f.Damage })
		if err == nil {
			intact = append(intact, p.path(f.name))
		} else if !IsDamage(err) {
			return err
		}
	}
	for _, file := range intact {
		if err := Tidy(ctx, s, damageMarkerOf(file)); err != nil {
			return err
		}
	}
	return nil
}

// scanPack calls visit for the frames and the gaps of a pack. If the store returns [Flaws], scanPack still visits the
// remaining frames, and then fails.
func scanPack(ctx context.Context, s Store, file string, size int64, visit func(*archive.Frame) error) error {
	b, err := s.Get(ctx, file, 0, size)
	if _, isPartial := errors.AsType[*Flaws](err); err != nil && !isPartial {
		return damaged(s, file, err)
	}
	return cmp.Or(archive.Salvage(bytes.NewReader(b), size, visit), damaged(s, file, err))
}
