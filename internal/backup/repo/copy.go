package repo

import (
	"context"
	"path"
	"strings"

	"github.com/foci-store/foci"
)

// copySuffix is the suffix of a manifest's second copy. The copy is not a root. It is written before the manifest, while the
// draft protects the backup, and is read only if the manifest is damaged.
const copySuffix = ".copy"

// read returns a root's manifest and its encoding. It fails with NotFound if the root is gone. If the manifest is damaged
// and can be repaired or has a usable copy, read returns the manifest without an encoding.
func (r root) read(ctx context.Context, s Store) (*Manifest, []byte, error) {
	m, b, err := r.readFile(ctx, s, r.path())
	// Invalid can mean damage too, because a flipped bit in the format number looks like the format of a later release.
	if err == nil || r.draft || !IsDamage(err) && foci.KindOf(err) != foci.Invalid {
		return m, b, err
	}
	if m == nil {
		m, _, _ = r.readFile(ctx, s, rootPath(r.id, copySuffix)) // The manifest's own error matters more.
	}
	if m == nil {
		return nil, nil, err
	}
	return m, nil, nil
}

// CopyOf checks whether a file is the second copy of a manifest. It returns the ID of that manifest's backup, or "" for
// any other file. That file is written just before the backup is complete, is read by every verification, and is
// deleted with the backup.
func CopyOf(name string) string {
	id := strings.TrimSuffix(path.Base(name), copySuffix)
	if name != rootPath(id, copySuffix) {
		return ""
	}
	return id
}

// CheckManifest returns an error unless the manifest of a complete backup and its copy are intact. The copy may be missing.
func CheckManifest(ctx context.Context, s Store, id string) error {
	r := root{id: id}
	if _, _, err := r.readFile(ctx, s, r.path()); err != nil {
		return err
	}
	if _, _, err := r.readFile(ctx, s, rootPath(id, copySuffix)); !isMissing(err) {
		return err
	}
	return nil
}
