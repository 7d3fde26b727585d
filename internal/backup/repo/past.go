package repo

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"
)

// Past is a read-only [Store] with the files as they were at one time, if the store's timestamps are true. It also gives
// access to the content that had been overwritten or deleted by that time.
type Past interface {
	Store
	// File returns the history of a file. The result has no contents if the file has never existed.
	File(name string) PastFile
	// Files returns the histories of the files below a directory, in ascending order. The caller must not change them.
	Files(dir string) []PastFile
	// Reading returns a store whose method Get reads one content of a file.
	Reading(c Content) Store
}

// PastFile is the history of a file up to the time of a [Past].
type PastFile struct {
	Name     string
	Contents []Content // Contents begins with the newest version.
	// IsDeleted reports that a delete marker is newer than all contents.
	IsDeleted bool
}

// Content is a version of a file that is not a delete marker.
type Content struct {
	Version string
	Size    int64
}

// Authenticator reads a whole file. It returns nil if a holder of the repository's key has written the file, and an error
// for which [IsDamage] is true if the file is damaged or forged.
type Authenticator func(ctx context.Context, s Store, name string) error

// authentic shows a [Past] without relying on the store's timestamps. MinIO lets every writer choose the time of a version
// or a delete marker, so an attacker can place both before any time that the owner chooses. Three rules defeat that:
//
//  1. Among several contents of a file, the newest authentic content counts.
//  2. A marker or a set of keys exists only if it is authentic.
//  3. A delete marker cannot be authenticated, so it hides neither data, nor keys, nor the newest backup.
//
// An attacker can still hide an older backup, but that backup is the newest as of an earlier time.
type authentic struct {
	Store
	past         Past
	authenticate Authenticator
	// newest is the ID of the backup that rule 3 protects. It is empty if an operator has removed that backup.
	newest string
	// chosen caches the results of findAuthentic by file name.
	chosen sync.Map
}

// Authentic returns a view of p that ignores the versions that were written without the repository's key.
func Authentic(ctx context.Context, p Past, authenticate Authenticator) (Store, error) {
	a := &authentic{Store: p, past: p, authenticate: authenticate}
	for _, f := range slices.Backward(p.Files("backups")) {
		match := rootName.FindStringSubmatch(f.Name)
		if match == nil || match[2] != completeSuffix {
			continue
		}
		manifest, err := a.findAuthentic(ctx, f)
		if err != nil {
			return nil, err
		}
		if manifest == nil {
			continue
		}
		gone, err := a.findAuthentic(ctx, p.File(rootPath(match[1], goneSuffix)))
		if gone == nil {
			a.newest = match[1]
		}
		return a, err
	}
	return a, nil
}

// findAuthentic returns the newest authentic content of a file, or nil. It prefers an intact content to a repaired content.
func (a *authentic) findAuthentic(ctx context.Context, f PastFile) (found *Content, err error) {
	if known, ok := a.chosen.Load(f.Name); ok {
		return known.(*Content), nil
	}
	for _, c := range f.Contents {
		err := a.authenticate(ctx, a.past.Reading(c), f.Name)
		if err == nil {
			found = &c
			break
		}
		if !IsDamage(err) {
			return nil, err
		}
		if found == nil && IsRepaired(err) {
			found = &c
		}
	}
	a.chosen.Store(f.Name, found)
	return found, nil
}

// choose returns the content that the view shows for a file, or nil if the view lacks the file.
func (a *authentic) choose(ctx context.Context, f PastFile) (*Content, error) {
	if len(f.Contents) == 0 {
		return nil, nil
	}
	dir, _, isInDir := strings.Cut(f.Name, "/")
	switch suffix := path.Ext(f.Name); {
	case !isInDir, dir == dataDir:
	case dir == damageMarkersDir, suffix == removedSuffix, suffix == goneSuffix:
		if f.IsDeleted {
			return nil, nil
		}
		return a.findAuthentic(ctx, f)
	case dir != "backups": // The file holds keys.
		return a.findAuthentic(ctx, f)
	case f.IsDeleted && !a.belongsToKeptBackup(f.Name):
		return nil, nil
	}
	if len(f.Contents) > 1 {
		if c, err := a.findAuthentic(ctx, f); c != nil || err != nil {
			return c, err
		}
	}
	return &f.Contents[0], nil // The reader reports any damage.
}

// belongsToKeptBackup reports whether a file in the directory "backups" is part of a complete backup that the view shows.
func (a *authentic) belongsToKeptBackup(name string) bool {
	match := backupFile.FindStringSubmatch(name)
	if match == nil {
		return false
	}
	manifest := a.past.File(rootPath(match[1], completeSuffix))
	return match[1] == a.newest || len(manifest.Contents) > 0 && !manifest.IsDeleted
}

func (a *authentic) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	c, err := a.choose(ctx, a.past.File(name))
	if err != nil {
		return nil, err
	}
	if c == nil {
		return nil, ErrMissing()
	}
	return a.past.Reading(*c).Get(ctx, name, offset, length)
}

func (a *authentic) List(ctx context.Context, dir string, each func(name string, size int64) error) error {
	for _, f := range a.past.Files(dir) {
		c, err := a.choose(ctx, f)
		if c != nil {
			err = each(f.Name, c.Size)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
