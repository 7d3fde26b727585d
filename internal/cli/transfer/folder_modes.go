package transfer

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// A readable file is often private only because of its folder, but no object stores a folder's mode. If a file is below
// a private folder, its upload therefore records the modes of the enclosing folders in the object's metadata. A
// download gives those modes to the folders that it creates. If the folders around a file still do not protect it, the
// download restricts the file's own mode instead.

// folderModes holds the permission bits of the folders around a file, starting with the innermost folder. The last element
// belongs to a private folder, so the list is empty for most files.
type folderModes []fs.FileMode

const (
	// openFolder is the mode of a folder that is not private.
	openFolder fs.FileMode = 0o755
	// maxFolderModes limits the length of a list, and thus the size of the metadata.
	maxFolderModes = 64
)

// inner returns the list for the content of a subfolder with the given mode.
func (m folderModes) inner(mode fs.FileMode) folderModes {
	if !hasModes || len(m) == 0 && mode&openFolder&sharedBits == openFolder&sharedBits {
		return nil
	}
	all := append(folderModes{mode.Perm()}, m...)
	if len(all) > maxFolderModes {
		all = append(all[:maxFolderModes-1], all.from(maxFolderModes-1))
	}
	return all
}

// at returns the mode of the folder that is level steps above the innermost folder.
func (m folderModes) at(level int) fs.FileMode {
	if level >= len(m) {
		return openFolder
	}
	return m[level] | 0o700 // The download must be able to fill the folder.
}

// from returns the permissions that the folder at a level and all folders around it have in common.
func (m folderModes) from(level int) fs.FileMode {
	mode := m.at(level)
	for i := level + 1; i < len(m); i++ {
		mode &= m.at(i)
	}
	return mode
}

// blocked returns the permission bits of each class of users (group, others) that cannot traverse the folders.
func (m folderModes) blocked() (bits fs.FileMode) {
	for _, class := range []fs.FileMode{0o070, 0o007} {
		if m.from(0)&class&0o111 == 0 {
			bits |= class
		}
	}
	return bits
}

// exposedAt returns the permission bits that the recorded folders blocked, but that the local folders around path let
// through.
func (m folderModes) exposedAt(path string) fs.FileMode {
	if len(m) == 0 {
		return 0
	}
	dir, err := filepath.Abs(sibling(path, "."))
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	var present folderModes
	for ; err == nil && len(present) < len(m); dir = filepath.Dir(dir) {
		var info fs.FileInfo
		if info, err = os.Stat(dir); err == nil {
			present = append(present, info.Mode().Perm())
		}
	}
	return m.blocked() &^ present.blocked()
}

// String returns the stored form: octal modes in the order of a path, such as 700/755.
func (m folderModes) String() string {
	var parts []string
	for _, mode := range slices.Backward(m) {
		parts = append(parts, fmt.Sprintf("%03o", uint32(mode)))
	}
	return strings.Join(parts, "/")
}

// parseFolderModes parses the result of [folderModes.String].
func parseFolderModes(text string) (m folderModes, _ error) {
	for part := range strings.SplitSeq(text, "/") {
		mode, err := strconv.ParseUint(part, 8, 9)
		if err != nil {
			return nil, fmt.Errorf("the metadata %s=%.40q is not a list of octal modes, such as 700/755", folderModesName, text)
		}
		m = m.inner(fs.FileMode(mode))
	}
	return m, nil
}
