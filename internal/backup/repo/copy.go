package repo

import (
	"context"

	"github.com/foci-store/foci"
)

// copySuffix is the suffix of a manifest's second copy. The copy is not a root. It is written before the manifest, while the
// draft protects the backup, and is read only if the manifest is damaged.
const copySuffix = ".copy"

// read returns a root's manifest and its encoding. It fails with NotFound if the root is gone. If the manifest is damaged
// and has an intact copy, read returns that copy without an encoding.
func (r root) read(ctx context.Context, s Store) (*Manifest, []byte, error) {
	m, b, err := r.readFile(ctx, s, r.path())
	// A flipped bit in the format number looks like a later release.
	if err == nil || r.draft || !IsDamage(err) && foci.KindOf(err) != foci.Invalid {
		return m, b, err
	}
	m, _, copyErr := r.readFile(ctx, s, rootPath(r.id, copySuffix))
	if copyErr != nil {
		return nil, nil, err
	}
	return m, nil, nil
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
