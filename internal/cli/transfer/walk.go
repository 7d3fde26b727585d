package transfer

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// found is what a walk meets below a folder: anything but a folder, or why one cannot be read.
type found struct {
	path  string
	entry fs.DirEntry // nil with err
	err   error
}

// walk calls yield for all below a folder, until it returns false. The order is that of keys, so
// that it can be compared with a listing: a.txt comes before a/b. A folder that the user
// names may be a symbolic link; others are not followed.
func walk(folder string, yield func(found) bool) (more bool) {
	entries, err := os.ReadDir(folder)
	if err != nil && !yield(found{path: folder, err: err}) {
		return false
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(keyPart(a), keyPart(b)) })
	for _, e := range entries {
		path := filepath.Join(folder, e.Name())
		if e.IsDir() {
			more = walk(path, yield)
		} else {
			more = yield(found{path: path, entry: e})
		}
		if !more {
			return false
		}
	}
	return true
}

// keyPart is the part of a key that stands for an entry.
func keyPart(e fs.DirEntry) string {
	if e.IsDir() {
		return e.Name() + "/"
	}
	return e.Name()
}
