package archive

import (
	"errors"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// markSuffix forms the name of a mark. The empty file NAME+markSuffix marks the file NAME as incomplete.
const markSuffix = ".incomplete"

// writeMark durably marks the named file. Call it before the file gets that name.
func writeMark(fs vfs.FS, dir, name string) error {
	f, err := vfs.CreatePrivate(fs, fs.PathJoin(dir, name+markSuffix))
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), vfs.SyncDir(fs, dir))
}

// RemoveMarks removes the marks of incomplete files from a backup that has its manifest. It ignores errors, because
// the marks have no effect in such a backup.
func RemoveMarks(fs vfs.FS, dir string) {
	all, _ := fs.List(dir)
	for _, name := range all {
		marked, isMark := strings.CutSuffix(name, markSuffix)
		if _, _, ok := parseName(marked); ok && isMark {
			_ = fs.Remove(fs.PathJoin(dir, name))
		}
	}
}

// Clean removes the unfinished and the incomplete files in dir, which must not have a manifest. It returns the names of
// the other files of token ranges, sorted by range.
func Clean(fs vfs.FS, dir string) ([]string, error) {
	all, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, name := range all {
		var first Point
		base, isTemporary := strings.CutSuffix(name, tmpSuffix)
		isUnfinished := isTemporary && (first.UnmarshalText([]byte(base)) == nil || isFileSystemFile(base))
		_, _, isRange := parseName(name)
		if isUnfinished || isRange && slices.Contains(all, name+markSuffix) {
			if err := fs.Remove(fs.PathJoin(dir, name)); err != nil {
				return nil, diskError(err)
			}
		} else if isRange {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// Gaps returns the parts of the given token range that no file covers. The files must be sorted by
// range.
func Gaps(files []File, within wire.TokenRange) (gaps []wire.TokenRange) {
	next := within.First
	for i := range files {
		first, last := uint64(files[i].First), uint64(files[i].Last)
		if last < next {
			continue
		}
		if first > within.Last {
			break
		}
		if first > next {
			gaps = append(gaps, wire.TokenRange{First: next, Last: first - 1})
		}
		if last >= within.Last {
			return gaps
		}
		next = last + 1
	}
	return append(gaps, wire.TokenRange{First: next, Last: within.Last})
}
