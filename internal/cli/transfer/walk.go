package transfer

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// walkResult is one result of a walk: an entry that is not a directory, or the error from reading a
// directory.
type walkResult struct {
	path  string
	entry fs.DirEntry // nil if err is set
	err   error
}

// walk calls yield for each entry below folder until yield returns false. Entries come in key
// order (a.txt before a/b), so that they can be merged with a listing. Only folder itself may be
// a symbolic link; other links are not followed.
func walk(folder string, yield func(walkResult) bool) (more bool) {
	entries, err := os.ReadDir(folder)
	if err != nil && !yield(walkResult{path: folder, err: err}) {
		return false
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(keyPart(a), keyPart(b)) })
	for _, e := range entries {
		path := filepath.Join(folder, e.Name())
		if e.IsDir() {
			more = walk(path, yield)
		} else {
			more = yield(walkResult{path: path, entry: e})
		}
		if !more {
			return false
		}
	}
	return true
}

// keyPart returns the part of a key that corresponds to a directory entry.
func keyPart(e fs.DirEntry) string {
	if e.IsDir() {
		return e.Name() + "/"
	}
	return e.Name()
}
