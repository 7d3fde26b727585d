package console

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// nameEntries names the entries of a ZIP file by their keys below prefix. The names are safe to extract on Linux, macOS and
// Windows: no name leaves the target directory, and no file replaces another file or a directory, even if the file system
// ignores case or Unicode normalization. A key that is already safe takes precedence over a key that had to be changed.
func nameEntries(entries []archiveEntry, prefix string) {
	folded := make([]string, len(entries))
	for i := range entries {
		e := &entries[i]
		if e.directory {
			e.name = safePath(strings.TrimSuffix(e.key[len(prefix):], "/")) + "/"
		} else {
			e.name = safePath(e.key[len(prefix):])
		}
		folded[i] = foldName(e.name)
	}
	slices.Sort(folded)
	isDirectory := func(name string) bool {
		i, _ := slices.BinarySearch(folded, name+"/")
		return i < len(folded) && strings.HasPrefix(folded[i], name+"/")
	}
	taken := map[string]bool{}
	take := func(name string) bool {
		name = foldName(name)
		free := !taken[name] && !isDirectory(name)
		taken[name] = true
		return free
	}
	var others []*archiveEntry
	for i := range entries {
		if e := &entries[i]; !e.directory && (e.name != e.key[len(prefix):] || !take(e.name)) {
			others = append(others, e)
		}
	}
	copies := map[string]int{}
	for _, e := range others {
		extension := path.Ext(e.name)
		stem, id := strings.TrimSuffix(e.name, extension), foldName(e.name)
		for !take(e.name) {
			copies[id]++
			e.name = fmt.Sprintf("%s (%d)%s", stem, copies[id]+1, extension)
		}
	}
}

// foldName returns the same text for all names that some file system treats as equal.
func foldName(name string) string { return strings.ToLower(norm.NFD.String(name)) }

// deviceName matches the file names that Windows reserves.
var deviceName = regexp.MustCompile(`(?i)^(con|prn|aux|nul|com\d|lpt\d) *(\.|$)`)

// safePath replaces the parts of a relative key that a file system would refuse or interpret.
func safePath(key string) string {
	parts := strings.Split(key, "/")
	for i, part := range parts {
		part = strings.Map(func(r rune) rune {
			if !unicode.IsGraphic(r) || strings.ContainsRune(`\:*?"<>|`, r) {
				return '_'
			}
			return r
		}, part)
		if part == "" || strings.HasSuffix(part, ".") || strings.HasSuffix(part, " ") { // This includes "." and "..".
			part += "_"
		}
		if deviceName.MatchString(part) {
			part = "_" + part
		}
		parts[i] = part
	}
	return strings.Join(parts, "/")
}
