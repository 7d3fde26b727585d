package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	keyFileEvery = time.Second     // interval between two reads of the master key file
	keyFileWait  = 2 * time.Second // how long a read waits for another read, whose disk may be hung
)

// keyFile keeps the node's key ring in sync with the master key file.
type keyFile struct {
	*env
	backends *backendSet

	turn    chan struct{}          // turn has capacity 1 and acts as a lock. It is held during a reload.
	path    atomic.Pointer[string] // path is nil if the node has never had a file, and empty if the setting was removed.
	problem atomic.Pointer[string] // problem says why the last reload failed, and is nil after a success.

	// resolved caches the paths of the data directories with their symbolic links resolved, so that a reload does not
	// wait for a hung data disk. It is guarded by the turn lock.
	resolved map[string]string
}

// ReadMasterKeys reads a master key file. It fails if all users of the machine have access to the file.
func ReadMasterKeys(path string) (*keyring.Masters, error) {
	text, err := auth.LoadSecret(files.OS(), path, keyring.MaxFileSize)
	if errors.Is(err, os.ErrNotExist) {
		return nil, &foci.Error{
			Kind: foci.Invalid, Where: path, Msg: "the master key file does not exist",
			Fix: "copy the file from another node; if no node has a master key file, create it with foci master-key create",
		}
	}
	if err != nil {
		return nil, err
	}
	m, err := keyring.Parse(text)
	if err != nil {
		return nil, foci.Errorf(foci.KindOf(err), "%s: %w", path, err)
	}
	return m, nil
}

// UseMasterKeyFile makes a running node read its master keys from another path. An empty path means no keys. If
// the file cannot be used, the node keeps its keys, reports the problem in its status, and keeps trying.
func (n *Node) UseMasterKeyFile(path string) {
	n.keyFile.path.Store(&path)
	n.keyFile.reload()
}

// open reads the configured file when the node starts.
func (f *keyFile) open() error {
	if f.cfg.MasterKeyFile != "" {
		f.path.Store(&f.cfg.MasterKeyFile)
	}
	return f.read(f.path.Load())
}

// checkAtStart repeats the check of the file's location once the backends' directories are known.
func (f *keyFile) checkAtStart() error { return f.checkLocation(f.cfg.MasterKeyFile) }

// read gives the keys of the configured file and of the restored file to the key ring. path is a value of f.path.
func (f *keyFile) read(path *string) error {
	if path == nil && f.cfg.RestoredKeyFile == "" {
		return nil
	}
	m, err := f.readConfigured(path)
	if err != nil {
		return err
	}
	if _, err := files.OS().Stat(f.cfg.RestoredKeyFile); !errors.Is(err, os.ErrNotExist) {
		restored, err := ReadMasterKeys(f.cfg.RestoredKeyFile)
		if err != nil {
			return err
		}
		m = m.Join(restored)
	}
	if slices.Equal(m.List(), f.keys.Masters().List()) {
		return nil
	}
	return f.keys.SetMasters(m)
}

func (f *keyFile) readConfigured(path *string) (*keyring.Masters, error) {
	switch {
	case path == nil:
		return f.cfg.MasterKeys, nil
	case *path == "":
		return nil, nil
	}
	m, err := ReadMasterKeys(*path)
	if err != nil {
		return nil, err
	}
	return m, f.checkLocation(*path)
}

// checkLocation refuses a key file inside the node's directory or a backend's directory, because a copy of that
// directory would hold both the data and its key.
func (f *keyFile) checkLocation(path string) error {
	if path == "" {
		return nil
	}
	dirs := []string{f.cfg.Dir}
	for _, dir := range f.backends.dirs() {
		dirs = append(dirs, dir)
	}
	parent, err := filepath.Abs(path)
	if err == nil {
		parent, err = filepath.EvalSymlinks(parent)
	}
	if err != nil {
		return foci.Errorf(foci.Invalid, "cannot find the master key file: %w", err)
	}
	for ; parent != filepath.Dir(parent); parent = filepath.Dir(parent) {
		for _, dir := range dirs {
			if f.isSameDir(dir, filepath.Dir(parent)) {
				return &foci.Error{
					Kind: foci.Invalid, Where: path, Msg: fmt.Sprintf("the master key file is inside the data directory %s, so a copy of that directory would reveal the data", dir),
					Fix: "move the file elsewhere, for example to /etc/foci/master.key",
				}
			}
		}
	}
	return nil
}

// isSameDir compares a data directory with a path that has no symbolic links.
func (f *keyFile) isSameDir(dataDir, resolved string) bool {
	known, ok := f.resolved[dataDir]
	if !ok {
		known, _ = filepath.Abs(dataDir) // Abs has just succeeded for the key file.
		if real, err := filepath.EvalSymlinks(known); err == nil {
			known, f.resolved[dataDir] = real, real
		}
	}
	return known == resolved
}

// reload reads the file again, and logs any change of the keys or of the problem.
func (f *keyFile) reload() {
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-time.After(keyFileWait):
		f.problem.Store(new("reading the master key file takes too long; its disk may be hung"))
		return
	}
	before := f.keys.Masters().List()
	if err := f.read(f.path.Load()); err != nil {
		if old := f.problem.Swap(new(err.Error())); old == nil || *old != err.Error() {
			f.log.Error("cannot reload the master key file; the node keeps its current keys until it stops", "err", err)
			f.cfg.Audit.Change(audit.Entry{Interface: audit.Process, Action: "key.reload"}, err)
		}
		return
	}
	f.problem.Store(nil)
	if after := f.keys.Masters().List(); !slices.Equal(before, after) {
		f.log.Info("master key file reloaded", "names", keyring.Names(after))
		f.cfg.Audit.Change(audit.Entry{Interface: audit.Process, Action: "key.reload", Detail: map[string]any{"master_keys": after}}, nil)
		f.logMissingKeys()
	}
}

// run reloads the file periodically until ctx ends.
func (f *keyFile) run(ctx context.Context) {
	ticker := time.NewTicker(keyFileEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			f.reload()
		}
	}
}

// report describes the node's master keys, without the secrets.
func (f *keyFile) report() status.Keys {
	s := status.Keys{MasterKeys: f.keys.Masters().List()}
	if err := f.missingKey(); err != nil {
		s.KeyError = err.Error()
	}
	if problem := f.problem.Load(); problem != nil {
		s.KeyFileError = *problem
	}
	return s
}

// useDataKeys unwraps the data keys of a layout. It must be called before the node serves under the layout.
func (e *env) useDataKeys(l *layout.Layout) {
	e.keys.SetDataKeys(l.DataKeys)
	e.logMissingKeys()
}

// missingKey returns an error if the node needs a data key that it cannot unwrap.
func (e *env) missingKey() error {
	if e.cfg.Role != foci.RoleData {
		return nil
	}
	return e.keys.Check()
}

func (e *env) logMissingKeys() {
	if err := e.missingKey(); err != nil {
		e.log.Error("this node cannot read or write some encrypted objects", "err", err)
	}
}
