package contexts

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/rogpeppe/go-internal/lockedfile"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// The path of the contexts file within the user's configuration directory, and its size limit.
const (
	folder   = "foci"
	fileName = "contexts.json"
	maxFile  = 4 << 20 // bytes
)

// lockSuffix is appended to the path of the file to name its lock file.
const lockSuffix = ".lock"

// Load returns the user's contexts. The result is empty if the user has no configuration
// directory.
//
// Load returns an Invalid error if the file is damaged or other users can access it.
func Load(h hostenv.Host) (*All, error) {
	dir, err := h.ConfigDir()
	if err != nil {
		return &All{}, nil
	}
	path := filepath.Join(dir, folder, fileName)
	defer lockForReading(path)()
	return load(path)
}

// Change applies change to the user's contexts and replaces the file atomically. A damaged file
// is treated as empty.
func Change(h hostenv.Host, change func(*All) error) error {
	dir, err := h.ConfigDir()
	if err != nil {
		return err
	}
	return update(filepath.Join(dir, folder, fileName), change)
}

func load(path string) (*All, error) {
	refuse := func(err error) error {
		return &foci.Error{
			Kind: foci.Invalid, Op: "contexts", Where: path, Msg: "cannot be used", Err: vfs.Cause(err),
			Fix: "remove the file, then recreate it with foci up or foci context add, or specify the cluster with --remote and --credential",
		}
	}
	f, err := os.OpenFile(path, os.O_RDONLY|noFollow|syscall.O_NONBLOCK, 0)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return &All{}, nil
	case err != nil:
		return nil, refuse(err)
	}
	defer f.Close()
	if err := checkOwn(f); err != nil {
		return nil, refuse(err)
	}
	text, err := files.ReadText(f, maxFile)
	if errors.Is(err, files.ErrTooLong) {
		err = fmt.Errorf("the file is larger than %d bytes", maxFile)
	}
	if err != nil {
		return nil, refuse(err)
	}
	a, err := parse(text)
	if err != nil {
		return nil, refuse(err)
	}
	return a, nil
}

// parse decodes and validates the file. It rejects unknown fields and trailing data.
func parse(text []byte) (*All, error) {
	a := new(All)
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	if err := dec.Decode(a); err != nil {
		return nil, err
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("unexpected data after the JSON value")
	}
	if len(a.Contexts) > maxContexts {
		return nil, fmt.Errorf("the file has %d contexts; the limit is %d", len(a.Contexts), maxContexts)
	}
	for i := range a.Contexts {
		if err := a.Contexts[i].Validate(); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// checkOwn rejects a file that another user owns or can access. Write access would let that user
// redirect this user's commands.
func checkOwn(f *os.File) error {
	info, err := f.Stat()
	switch {
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return errors.New("the path is not a regular file")
	}
	return checkPrivate(f, info)
}

// update applies change under the file lock. It also drops local clusters whose credential file
// no longer exists.
func update(path string, change func(*All) error) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	lock, err := lockedfile.OpenFile(path+lockSuffix, os.O_RDWR|os.O_CREATE|noFollow, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close() // closing the file releases the lock
	a, err := load(path)
	if err != nil {
		a = &All{}
	}
	a.Contexts = slices.DeleteFunc(a.Contexts, func(c Context) bool {
		_, err := os.Stat(c.Credential)
		return c.Local && c.Credential != "" && errors.Is(err, fs.ErrNotExist)
	})
	if err := change(a); err != nil {
		return err
	}
	text, err := json.MarshalIndent(a, "", "  ")
	if err != nil {
		return err
	}
	return credential.WriteFile(path, append(text, '\n'), 0o600)
}
