package identity

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// The files in a node's directory.
const (
	File        = "node.json"
	LayoutFile  = "layout.json"
	RefusedFile = "refused.json" // the rejected layout that keeps the node out of quorum
	maxIdentity = 1 << 20
)

// Identity is the state that a node persists about itself.
type Identity struct {
	Cluster     string           `json:"cluster"`
	Node        foci.NodeID      `json:"node"`
	Saved       uint64           `json:"saved,omitempty"` // number of saves; see spareFile
	Incarnation foci.Incarnation `json:"incarnation"`     // incarnation of the most recent start
	// Earlier holds the incarnations of the preceding starts, newest last. They let the node discard an
	// incarnation from a wrong clock once the clock is corrected.
	Earlier []foci.Incarnation `json:"earlier,omitempty"`
	// Backends maps each directory that has held a backend to that backend's id. If such a directory is
	// empty, it is a new disk and must not serve as that backend. Paths inside the node's directory
	// start with "./", so that the node's directory can be moved.
	Backends map[string]foci.BackendID `json:"backends,omitempty"`
	// Anew lists the backends that were reinitialized in an empty directory after a loss. Other nodes
	// may not know about the loss.
	Anew    []foci.BackendID `json:"anew,omitempty"`
	Uploads UploadAges       `json:"uploads,omitzero"`
	// Disks describes the disks of the backends.
	Disks map[foci.BackendID]disklife.Record `json:"disks,omitempty"`
	// CopiesLayout makes the node keep a [Copy] on each disk, and start even if some disks are unusable.
	CopiesLayout bool `json:"copies_layout,omitempty"`
}

// relativePrefix is the prefix that marks a path as relative to the node's directory.
const relativePrefix = "./"

// StoredPath returns the form in which [Identity.Backends] stores dir. The argument nodeDir is the node's directory.
func StoredPath(nodeDir, dir string) string {
	if rel, err := filepath.Rel(nodeDir, dir); err == nil && filepath.IsLocal(rel) {
		return relativePrefix + rel
	}
	return dir
}

// ResolvePath is the inverse of [StoredPath].
func ResolvePath(nodeDir, stored string) string {
	if rel, ok := strings.CutPrefix(stored, relativePrefix); ok {
		return filepath.Join(nodeDir, rel)
	}
	return stored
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
		return id, false, &foci.Error{Kind: foci.Corrupt, Where: path, Msg: "the file is not a valid node identity file", Err: err, Fix: "restore the file from a backup, or remove the directory and let the node be refilled"}
	}
	return id, true, nil
}

// LoadNewest is like [Load], but prefers a newer identity from the spare file.
func LoadNewest(fsys vfs.FS, dir string) (id Identity, found bool, err error) {
	if id, found, err = Load(fsys, dir); !found {
		return id, false, err
	}
	spare, err := LoadSpare(fsys, dir)
	return id.Newer(spare), err == nil, err
}

// Save writes the identity durably.
func (id *Identity) Save(fsys vfs.FS, dir string) error {
	b, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return err
	}
	return vfs.WriteFile(fsys, filepath.Join(dir, File), append(b, '\n'))
}

// LoadLayout reads a stored layout from [LayoutFile] or [RefusedFile]. It returns nil if the file
// does not exist.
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
		return nil, &foci.Error{Kind: foci.KindOf(err), Where: path, Msg: "the stored layout cannot be used", Err: err, Fix: "copy the layout file from another node"}
	}
	return l, nil
}

// LoadForeignNode returns the content of [startup.ForeignNodeFile], or "" if that file does not exist.
func LoadForeignNode(fsys vfs.FS, dir string) (string, error) {
	path := filepath.Join(dir, startup.ForeignNodeFile)
	text, err := vfs.ReadTextFile(fsys, path, maxIdentity)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", &foci.Error{Kind: foci.Invalid, Where: path, Msg: "cannot be read", Err: vfs.Cause(err)}
	}
	return strings.TrimSpace(string(text)), nil
}

// SameLayout reports whether two layouts are equal.
func SameLayout(a, b *layout.Layout) bool {
	x, errA := a.Marshal()
	y, errB := b.Marshal()
	return errA == nil && errB == nil && bytes.Equal(x, y)
}

// Marshaler is a [layout.Layout], or a [layout.Snapshot], which is encoded only once.
type Marshaler interface{ Marshal() ([]byte, error) }

// SaveLayout writes a layout durably.
func SaveLayout(fsys vfs.FS, dir, file string, l Marshaler) error {
	b, err := l.Marshal()
	if err != nil {
		return err
	}
	return vfs.WriteFile(fsys, filepath.Join(dir, file), b)
}
