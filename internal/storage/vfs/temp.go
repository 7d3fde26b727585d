package vfs

import "os"

// TempFile is a private file in the system's temporary directory that disappears when it is closed.
type TempFile struct {
	*os.File
	named bool // named reports that the file still has to be removed.
}

// CreateTemp creates a temporary file whose name starts with prefix. Where an open file can be
// removed, the file loses its name at once, so that a killed process leaves nothing behind.
func CreateTemp(prefix string) (*TempFile, error) {
	f, err := os.CreateTemp("", prefix)
	if err != nil {
		return nil, err
	}
	return &TempFile{File: f, named: os.Remove(f.Name()) != nil}, nil
}

// Close closes and removes the file.
func (f *TempFile) Close() error {
	err := f.File.Close()
	if f.named && err == nil {
		err = os.Remove(f.Name())
	}
	return err
}
