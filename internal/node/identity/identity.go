package identity

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// The files in a node's directory.
const (
	File        = "node.json"
	LayoutFile  = "layout.json"
	RefusedFile = "refused.json" // a layout for which the node does not vote
	maxIdentity = 1 << 20
)

// Identity is what a node remembers of itself, in its directory.
type Identity struct {
	Cluster     string           `json:"cluster"`
	Node        foci.NodeID      `json:"node"`
	Saved       uint64           `json:"saved,omitempty"` // how often; see spareFile
	Incarnation foci.Incarnation `json:"incarnation"`     // of the last start
	// Earlier are the incarnations of the last starts before it, the newest last:
	// one made under a wrong clock does not count once the clock is right.
	Earlier []foci.Incarnation `json:"earlier,omitempty"`
	// Backends maps each directory that once had a backend's identity to it. An
	// empty directory is a new disk, not that backend. Directories inside of the
	// node's own begin with "./", so that the whole can be moved.
	Backends map[string]foci.BackendID `json:"backends,omitempty"`
	// Anew are backends that have begun with an empty directory in the place of a lost one.
	// Nobody else may know that.
	Anew    []foci.BackendID `json:"anew,omitempty"`
	Uploads UploadAges       `json:"uploads,omitzero"`
}

// Load reads a node's identity; found is false at its first start.
func Load(fsys vfs.FS, dir string) (id Identity, found bool, err error) {
	path := filepath.Join(dir, File)
	b, err := vfs.ReadTextFile(fsys, path, maxIdentity)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return id, false, nil
	case err != nil:
		return id, false, err
	}
	if err := json.Unmarshal(b, &id); err != nil || id.Node.IsZero() || id.Cluster == "" {
		return id, false, &foci.Error{Kind: foci.Corrupt, Where: path, Msg: "is no node's identity", Err: err, Fix: "restore it from a backup, or remove the directory and let the node be filled anew"}
	}
	return id, true, nil
}

// Save writes the identity durably.
func (id *Identity) Save(fsys vfs.FS, dir string) error {
	b, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return err
	}
	return vfs.WriteFile(fsys, filepath.Join(dir, File), append(b, '\n'))
}

// LoadLayout reads a kept layout, [LayoutFile] or [RefusedFile]; nil when there is none.
func LoadLayout(fsys vfs.FS, dir, file string) (*layout.Layout, error) {
	path := filepath.Join(dir, file)
	b, err := vfs.ReadTextFile(fsys, path, layout.MaxSize)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	}
	l, err := layout.Parse(b)
	if err != nil {
		return nil, &foci.Error{Kind: foci.KindOf(err), Where: path, Msg: "the kept layout cannot be used", Err: err, Fix: "copy it from another node"}
	}
	return l, nil
}

// SameLayout reports whether two layouts are equal.
func SameLayout(a, b *layout.Layout) bool {
	x, errA := a.Marshal()
	y, errB := b.Marshal()
	return errA == nil && errB == nil && bytes.Equal(x, y)
}

// SaveLayout writes a layout durably.
func SaveLayout(fsys vfs.FS, dir, file string, l *layout.Layout) error {
	b, err := l.Marshal()
	if err != nil {
		return err
	}
	return vfs.WriteFile(fsys, filepath.Join(dir, file), b)
}
