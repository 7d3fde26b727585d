package repo

import (
	"context"
	"slices"
	"strings"

	"github.com/foci-store/foci"
)

// The suffixes of the files in the directory "backups". Their alphabetical order matters; see the package comment.
const (
	draftSuffix    = ".draft"
	completeSuffix = ".json"
	removedSuffix  = ".removed"
)

// root is a valid manifest or draft.
type root struct {
	id    string
	draft bool
}

func rootPath(id, suffix string) string { return "backups/" + id + suffix }

func (r root) path() string {
	if r.draft {
		return rootPath(r.id, draftSuffix)
	}
	return rootPath(r.id, completeSuffix)
}

// IsDraft reports whether a file of a repository is the manifest of an unfinished backup.
func IsDraft(name string) bool { return strings.HasSuffix(name, draftSuffix) }

// listRoots returns the roots, oldest first.
func listRoots(ctx context.Context, s Store) (roots []root, err error) {
	err = s.List(ctx, "backups", func(name string, _ int64) error {
		match := rootName.FindStringSubmatch(name)
		if match == nil {
			return nil
		}
		if n := len(roots); n > 0 && roots[n-1].id == match[1] { // A manifest replaces its draft, and a marker replaces both.
			roots = roots[:n-1]
		}
		if match[2] != removedSuffix {
			roots = append(roots, root{match[1], match[2] == draftSuffix})
		}
		return nil
	})
	return roots, err
}

// readFile reads one file with the root's manifest, and returns the manifest and its encoding. If the store has repaired the
// file of a complete backup, readFile returns the manifest together with the error.
func (r root) readFile(ctx context.Context, s Store, name string) (*Manifest, []byte, error) {
	b, flaw := s.Get(ctx, name, 0, maxManifest)
	if flaw != nil && !IsDamage(flaw) {
		return nil, nil, flaw
	}
	if flaw != nil && (r.draft || !IsRepaired(flaw)) {
		return nil, nil, damaged(s, name, flaw)
	}
	m, err := parseManifest(b)
	if err == nil && m.ID != r.id {
		err = corrupt("the manifest belongs to backup %q", foci.Clip(m.ID))
	}
	if err != nil {
		return nil, nil, damaged(s, name, err)
	}
	if !r.draft {
		m.deriveOmissions()
	}
	return m, b, damaged(s, name, flaw)
}

// Backup is an item of [List].
type Backup struct {
	ID       string
	Complete bool
	Manifest *Manifest // Manifest is nil if it is damaged.
	Err      error     // Err describes the damage.
	// Marked reports known damage. Either a verification has found damage in a file that the backup needs, or only the
	// second copy of the backup's manifest is intact.
	Marked bool
}

// List returns the complete and the unfinished backups, oldest first.
func List(ctx context.Context, s Store) (all []Backup, err error) {
	roots, err := listRoots(ctx, s)
	if err != nil {
		return nil, err
	}
	for _, r := range roots {
		m, encoded, err := r.read(ctx, s)
		if isMissing(err) && r.draft { // The backup may have finished.
			r.draft = false
			m, encoded, err = r.read(ctx, s)
		}
		switch {
		case err == nil || IsDamage(err):
			all = append(all, Backup{ID: r.id, Complete: !r.draft, Manifest: m, Err: err, Marked: m != nil && encoded == nil})
		case !isMissing(err):
			return nil, err
		}
	}
	marked, err := readMarkers(ctx, s)
	known := map[string]bool{}
	for i := 0; i < len(all) && len(marked) > 0 && err == nil; i++ {
		if b := &all[i]; b.Manifest != nil && !b.Marked {
			b.Marked, err = marked.affect(ctx, s, b.Manifest, known)
		}
	}
	return all, err
}

// Open returns the manifest of a complete backup. If id is empty, it selects the newest suitable backup. It then
// fails if the manifest of a newer backup is damaged.
func Open(ctx context.Context, s Store, id string, suits func(*Manifest) bool) (*Manifest, error) {
	roots, err := listRoots(ctx, s)
	if err != nil {
		return nil, err
	}
	for _, r := range slices.Backward(roots) {
		if r.draft && r.id == id {
			return nil, &foci.Error{Kind: foci.Invalid, Where: s.String(), Msg: "backup " + id + " is unfinished", Fix: "choose a complete backup from foci backups ls"}
		}
		if r.draft || id != "" && r.id != id {
			continue
		}
		m, _, err := r.read(ctx, s)
		if !isMissing(err) && (err != nil || id != "" || suits(m)) {
			return m, err
		}
	}
	return nil, noBackup(s, id)
}

func noBackup(s Store, id string) error {
	msg := "the repository has no complete backup that covers the request"
	if id != "" {
		msg = "the repository has no backup " + strings.ToValidUTF8(foci.Clip(id), "?")
	}
	return &foci.Error{Kind: foci.NotFound, Where: s.String(), Msg: msg, Fix: "run foci backups ls to list the backups"}
}

// exists reports whether a file of the directory "backups" exists.
func exists(ctx context.Context, s Store, id, suffix string) (bool, error) {
	_, err := s.Get(ctx, rootPath(id, suffix), 0, 1)
	switch {
	case isMissing(err):
		return false, nil
	case IsDamage(err): // A forged marker must not hide that the store has lost a backup.
		return suffix != goneSuffix, nil
	}
	return err == nil, err
}
