package transfer

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// walkResult is one result of a walk: an entry, or the error from reading a directory.
type walkResult struct {
	path  string
	rel   string      // rel is the relative path with slashes. For a directory, it ends with a slash.
	entry fs.DirEntry // entry is nil for a directory and for an error.
	empty bool        // empty reports that a directory has no entries.
	err   error
	// folders describes the directories that hold the entry, including the entry if it is a directory.
	folders folderModes
}

// walk calls yield for folder and for each entry below it until yield returns false. Entries come in key order (a.txt,
// a/, a/b), so that they can be merged with a listing. If the starting folder is a symbolic link, walk follows it. It
// follows no other link. Directories that the filter excludes are not read. The folders argument describes the
// directories that enclose the starting folder.
func walk(folder, rel string, folders folderModes, filter Filter, yield func(walkResult) bool) (more bool) {
	if info, err := os.Stat(folder); err == nil { // ReadDir reports the error.
		folders = folders.inner(info.Mode())
	}
	entries, err := os.ReadDir(folder)
	if !yield(walkResult{path: folder, rel: rel, empty: len(entries) == 0, err: err, folders: folders}) {
		return false
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(keyPart(a), keyPart(b)) })
	for _, e := range entries {
		path, rel := filepath.Join(folder, e.Name()), rel+keyPart(e)
		if e.IsDir() {
			more = filter.Excludes(rel) || walk(path, rel, folders, filter, yield)
		} else {
			more = yield(walkResult{path: path, rel: rel, entry: e, folders: folders})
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
