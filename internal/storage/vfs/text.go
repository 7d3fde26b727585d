package vfs

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
)

// ReadTextFile is [ReadFile] for a file that people may edit: see [files.DecodeText].
func ReadTextFile(fs FS, name string, limit int64) ([]byte, error) {
	raw, err := ReadFile(fs, name, limit)
	if err != nil {
		return nil, err
	}
	text, err := files.DecodeText(raw)
	if err != nil {
		return nil, foci.Errorf(foci.Invalid, "%s: %w", name, err)
	}
	return text, nil
}
