package archive

import (
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Clean removes the unfinished files in dir and returns the names of the finished files of
// token ranges, sorted by range.
func Clean(fs vfs.FS, dir string) ([]string, error) {
	all, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, name := range all {
		var first Point
		if unfinished, ok := strings.CutSuffix(name, tmpSuffix); ok && (first.UnmarshalText([]byte(unfinished)) == nil || isFileSystemFile(unfinished)) {
			if err := fs.Remove(fs.PathJoin(dir, name)); err != nil {
				return nil, diskError(err)
			}
		}
		if _, _, ok := parseName(name); ok {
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
