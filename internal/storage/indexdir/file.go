package indexdir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/jsonsum"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// File is the file in a backend's directory that records the location of the index.
const File = "index.json"

// The names in an external directory. The backend's directory uses indexName too.
const (
	indexName = "index"
	stampName = "stamp"
	lockName  = "LOCK"
	probeName = "PROBE"
)

const (
	maxFileBytes = 64 << 10
	maxFormer    = 8
)

// pointer is the content of [File].
type pointer struct {
	// Dir is the external directory. It is empty if the index is in the backend's directory.
	Dir   string `json:"dir,omitempty"`
	Stamp string `json:"stamp,omitempty"`
	// Previous is a second valid stamp, while the stamp is being replaced.
	Previous string `json:"previous,omitempty"`
	// Root is the last [Config.Root] that held the index. Mount is the mount point of that directory at the time.
	Root  string `json:"root,omitempty"`
	Mount string `json:"mount,omitempty"`
	// Former lists the external directories that have yet to be deleted.
	Former []string `json:"former,omitempty"`
	jsonsum.Field
}

// parsePointer decodes [File]. Because the directories in the file get deleted, it checks that each is named like an
// index of this backend.
func parsePointer(text []byte, id foci.BackendID) (p pointer, err error) {
	if err := jsonsum.Decode(text, &p); err != nil {
		return pointer{}, err
	}
	isForeign := func(dir string) bool { return ownerOf(filepath.Base(dir)) != id }
	if p.Dir != "" && (isForeign(p.Dir) || p.Stamp == "") || slices.ContainsFunc(p.Former, isForeign) {
		return pointer{}, errors.New("the file names a directory that is not an index of this backend")
	}
	return p, nil
}

// retired returns the pointer for an index that has left p.Dir.
func (p pointer) retired() pointer {
	former := slices.Clone(p.Former)
	if p.Dir != "" {
		former = append(former, p.Dir)
	}
	return pointer{Root: p.Root, Mount: p.Mount, Former: former[max(0, len(former)-maxFormer):]}
}

// ownerOf returns the backend of the external directory with the given name, or zero for any other name.
func ownerOf(name string) (id foci.BackendID) {
	text, _, ok := strings.Cut(name, ".index-")
	if !ok || id.UnmarshalText([]byte(text)) != nil {
		return foci.BackendID{}
	}
	return id
}

// load reads [File], and reports whether the file exists. A damaged file counts as empty.
func (m *mover) load() (exists bool, err error) {
	text, err := vfs.ReadFile(m.FS, m.backendDir(File), maxFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		m.saved, err = parsePointer(text, m.Backend)
	}
	if err != nil {
		m.Log.Warn("ignoring the damaged file that says where the index is", "file", m.backendDir(File), "err", err)
		return true, m.removePointer()
	}
	return true, nil
}

func (m *mover) save(p pointer) error {
	if err := vfs.WriteFile(m.FS, m.backendDir(File), jsonsum.Encode(&p)); err != nil {
		return err
	}
	m.saved = p
	return nil
}

func (m *mover) removePointer() error {
	m.saved = pointer{}
	return m.removeInBackendDir(File)
}

// removeInBackendDir durably removes entries of the backend's directory. It works on a full disk.
func (m *mover) removeInBackendDir(names ...string) error {
	for _, name := range names {
		if err := m.FS.RemoveAll(m.backendDir(name)); err != nil {
			return err
		}
	}
	return vfs.SyncDir(m.FS, m.Dir)
}

func (m *mover) backendDir(name string) string { return m.FS.PathJoin(m.Dir, name) }
