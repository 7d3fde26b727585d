package datadir

import (
	"encoding/json"
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Label is the part of a directory's identity that a node needs before it opens the directory.
type Label struct {
	Backend     foci.BackendID
	Cluster     string
	Birth       foci.Birth
	IsNew       bool       // IsNew is the result of [Dir.IsNew].
	Created     foci.Epoch // Created is [Origin.Epoch].
	Former      foci.Birth // Former is [diskgen.Label.Former].
	IsDiverged  bool       // IsDiverged is [diskgen.Label.IsDiverged].
	IsDiscarded bool       // IsDiscarded reports that [Discard] has marked the directory.
}

// Origin describes how a directory gets a disk generation, either when [Open] creates the directory or after a loss.
type Origin struct {
	// Birth is the generation of a directory that Open creates. Zero means a random generation, and makes Open refuse a discarded directory.
	Birth foci.Birth
	// Named is the generation that the layout names for the backend, or zero.
	Named foci.Birth
	// Epoch is the layout's epoch.
	Epoch foci.Epoch
}

// ReadLabel reads the identity of a directory. It fails with Corrupt if the identity file has invalid content.
func ReadLabel(fs vfs.FS, dir string) (Label, error) {
	id, err := readIdentity(fs, dir)
	return id.label(), err
}

func (id identity) label() Label {
	return Label{
		Backend: id.Backend, Cluster: id.Cluster, Birth: id.Birth, IsNew: id.New, Created: id.Created, Former: id.Former,
		IsDiverged: id.Diverged, IsDiscarded: id.Discarded,
	}
}

// Generation returns the part of the label that package diskgen needs.
func (l Label) Generation() diskgen.Label {
	return diskgen.Label{Birth: l.Birth, Former: l.Former, Created: l.Created, IsNew: l.IsNew, IsDiverged: l.IsDiverged}
}

// Renew is like [Dir.Rebirth] for a closed backend. The directory then counts as the successor of the generation that
// the layout names.
func Renew(fs vfs.FS, dir string, backend foci.BackendID, o Origin) error {
	lock, err := fs.Lock(fs.PathJoin(dir, lockFile))
	if err != nil {
		return err
	}
	id, err := readIdentity(fs, dir)
	if err == nil && (id.Backend != backend || id.Discarded || !id.hasKnownFormat()) {
		err = foci.Errorf(foci.Denied, "%s does not hold the data of backend %v", dir, backend)
	}
	if err == nil {
		// If the layout names no generation, set the Former field. Otherwise the directory would be mistaken for the
		// backend's first directory.
		var former foci.Birth
		if o.Named.IsZero() {
			former = id.Birth
		}
		err = id.renew(o)
		id.Former, id.Diverged = former, false
	}
	if err == nil {
		err = id.raised().write(fs, fs.PathJoin(dir, IdentityFile))
	}
	return errors.Join(err, lock.Close())
}

func readIdentity(fs vfs.FS, dir string) (identity, error) {
	path := fs.PathJoin(dir, IdentityFile)
	b, err := vfs.ReadFile(fs, path, maxIdentityBytes)
	if err != nil {
		return identity{}, err
	}
	var id identity
	if err := json.Unmarshal(b, &id); err != nil || id.Backend.IsZero() {
		return identity{}, &foci.Error{Kind: foci.Corrupt, Where: path, Msg: "not a valid backend identity file", Err: err}
	}
	return id, nil
}

// Discard deletes the data of a closed backend, and keeps all other files.
//
// Discard first sets a flag in the identity file. A partly deleted backend can therefore never be opened, and calling
// Discard again finishes an interrupted deletion. The flagged file stays until a new backend replaces it. The file
// proves that the otherwise empty directory is on the backend's disk, and is not the mount point of an absent disk.
func Discard(fs vfs.FS, dir string, id foci.BackendID) error {
	label, err := ReadLabel(fs, dir)
	if err != nil {
		return err
	}
	if label.Backend != id {
		return foci.Errorf(foci.Denied, "%s holds backend %v, not %v", dir, label.Backend, id)
	}
	lock, err := fs.Lock(fs.PathJoin(dir, lockFile))
	if err != nil {
		return err
	}
	// An interrupted call may not have synced its flag, so the flag is written again.
	err = identity{Format: formatDiscarded, Backend: id, Discarded: true}.write(fs, fs.PathJoin(dir, IdentityFile))
	if err == nil {
		err = removeData(fs, dir)
	}
	return errors.Join(err, lock.Close())
}

// HasRemains reports whether [Discard] has files left to delete. It also returns true if it cannot determine the result.
func HasRemains(fs vfs.FS, dir string) bool {
	names, err := fs.List(dir)
	return err != nil || slices.ContainsFunc(names, isBackendFile)
}

// IsRemnant reports whether a directory entry was left by the interrupted creation of a backend. It applies to a
// directory that has no identity file.
func IsRemnant(fs vfs.FS, dir, name string) bool {
	if name == SegmentsDir {
		_, err := segment.ListUnused(fs, fs.PathJoin(dir, name))
		return err == nil
	}
	return name == lockFile || name == IdentityFile+".tmp"
}
