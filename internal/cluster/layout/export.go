package layout

import (
	"encoding/hex"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Export defines a bucket that has no objects, and shows the files of a file system instead. A definition never
// changes, so copies of a layout share the value.
type Export struct {
	// FileSystem is the bucket of the file system. That bucket cannot be removed before its exports.
	FileSystem string `json:"file_system"`
	// FileSystemID is the ID in the superblock, in hexadecimal. A release without exports can empty the
	// file system's bucket and format it again, so readers must compare the ID.
	FileSystemID string `json:"file_system_id"`
	// Directory is the clean, absolute path of the exported directory.
	Directory string `json:"directory"`
	// UID and GID are the user and the group whose permissions apply.
	UID uint32 `json:"uid"`
	GID uint32 `json:"gid"`
}

// Check validates the fields of a definition.
func (e *Export) Check() error {
	const idBytes, noID = 16, 1<<32 - 1
	id, err := hex.DecodeString(e.FileSystemID)
	switch dir := e.Directory; {
	case err != nil || len(id) != idBytes || hex.EncodeToString(id) != e.FileSystemID:
		return foci.Errorf(foci.Invalid, "file system ID %q: want 32 lowercase hexadecimal digits", foci.Clip(e.FileSystemID))
	case !path.IsAbs(dir) || path.Clean(dir) != dir || len(dir) > MaxDirLen || !utf8.ValidString(dir) || strings.ContainsRune(dir, 0):
		return foci.Errorf(foci.Invalid, "directory %q: want a path in the file system, in UTF-8, of at most %d bytes and without . or ..", foci.Clip(dir), MaxDirLen)
	case slices.Contains(strings.Split(dir, "/"), ".snapshots"):
		return foci.Errorf(foci.Invalid, "directory %q: an export cannot show snapshots", foci.Clip(dir))
	case e.UID == noID || e.GID == noID:
		return foci.Errorf(foci.Invalid, "user %d and group %d: want numbers below %d", e.UID, e.GID, uint32(noID))
	}
	return foci.ValidateBucket(e.FileSystem)
}

// DefinedExport returns the bucket's definition as an export, also while the export is being created, or nil.
func (b *Bucket) DefinedExport() *Export {
	if b.Creating != nil {
		return b.Creating.Export
	}
	return b.Export
}

// ExportsOf lists the exports of a file system, including those that are being created.
func (bs Buckets) ExportsOf(fileSystem string) (names []string) {
	for name, b := range bs {
		if e := b.DefinedExport(); e != nil && e.FileSystem == fileSystem {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// RefuseExport fails if the bucket is an export.
func (bs Buckets) RefuseExport(name string) error {
	if bs[name].Export != nil {
		return wire.ExportError(name)
	}
	return nil
}

// CheckUnexported fails if a file system has exports, which prevent its removal.
func (bs Buckets) CheckUnexported(fileSystem string) error {
	names := bs.ExportsOf(fileSystem)
	if len(names) == 0 {
		return nil
	}
	return refuse(foci.Invalid, "file system "+fileSystem, "cannot be removed while it is exported as "+foci.Clip(strings.Join(names, ", ")),
		"first remove each export, as in foci fs export rm "+names[0])
}

// CheckExportRemoval fails unless the bucket is an export, or is being created as an export.
func (bs Buckets) CheckExportRemoval(name string) error {
	if b := bs[name]; b.DefinedExport() == nil {
		return refuse(foci.NotFound, "export "+foci.Clip(name), "there is no such export", "list the exports", "foci fs export ls")
	}
	return nil
}

// CreateExport returns a layout in which the creation of an export has begun. The bucket always passes through the
// Creating state, in which the replicas refuse writes and confirm that the name has no objects. An export therefore
// never hides an acknowledged write.
func (ed BucketEditor) CreateExport(name string, e Export) (*Layout, error) {
	var groups []foci.Group // An export stores nothing, so it need not keep the groups of a removed bucket in use.
	if !ed.base.IsFollower(name) && !SameGroups(ed.base.configuredGroups(name), ed.base.DefaultGroups) {
		groups = ed.base.DefaultGroups
	}
	ed.export = &e
	return ed.CreateBucket(name, groups, nil)
}

// checkExport validates a bucket that is an export, or is being created as an export.
func (v *validator) checkExport(name string, b *Bucket) error {
	if b.Export == nil && b.Creating == nil {
		return nil
	}
	e, where := b.DefinedExport(), "export "+name
	switch {
	case b.Export != nil && (b.Removed || b.Creating != nil):
		return refuse(foci.Invalid, where, "a bucket that is removed or being created cannot be an export", "")
	case e == nil:
		return nil
	case !v.Buckets[e.FileSystem].FileSystem:
		return refuse(foci.NotFound, where, "there is no file system "+foci.Clip(e.FileSystem), "list the file systems", "foci fs ls")
	case b.Export != nil && (b.hasSettings() || b.HistoryLimit != nil || b.Erasure != nil),
		b.Creating != nil && (b.Creating.FileSystem || b.Creating.HistoryLimit != nil || b.Creating.Erasure != record.Code{}):
		return wire.ExportError(name)
	}
	return e.Check()
}
