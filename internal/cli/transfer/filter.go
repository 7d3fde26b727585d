package transfer

import (
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
)

// Filter selects files by their path relative to a folder or prefix. A path is selected if it matches
// no exclude pattern and, if there are include patterns, at least one of them. The zero value selects
// every path.
//
// Patterns follow .gitignore: a pattern without a slash matches a name at any depth, a pattern with a
// slash matches the whole relative path, and a final slash matches only folders. A pattern that matches
// a folder also matches everything in the folder.
type Filter struct {
	include, exclude []pattern
	root             string // root is put in front of each path. It is empty or ends with a slash.
}

type pattern struct {
	glob        string
	wholePath   bool // wholePath makes glob match the relative path instead of the last name.
	onlyFolders bool
}

// ParseFilter returns the filter for the values of --include and --exclude.
func ParseFilter(include, exclude []string) (f Filter, err error) {
	for _, text := range exclude {
		// Catch a habit from tools that evaluate patterns in order, where a selection starts with --exclude '*'.
		if slices.Contains([]string{"*", "**", "/*", "/**", "**/*"}, text) {
			return Filter{}, badArgument("--exclude %q excludes every file, because --exclude overrides --include; to select only some files, pass --include alone", text)
		}
	}
	if f.include, err = parsePatterns("--include", include); err == nil {
		f.exclude, err = parsePatterns("--exclude", exclude)
	}
	return f, err
}

func parsePatterns(flag string, texts []string) ([]pattern, error) {
	var patterns []pattern
	for _, text := range texts {
		var p pattern
		p.glob, p.onlyFolders = strings.CutSuffix(text, "/")
		p.wholePath = strings.Contains(p.glob, "/")
		p.glob = strings.TrimPrefix(p.glob, "/")
		if folder, ok := strings.CutSuffix(p.glob, "/**"); ok { // The glob would also match a file with the folder's name.
			p.glob, p.onlyFolders = folder, true
		}
		if !doublestar.ValidatePattern(p.glob) {
			return nil, badArgument(`%s %.80q is not a valid pattern: close each [ and {, and write \ before a special character to match it literally`, flag, text)
		}
		for name := range strings.SplitSeq(p.glob, "/") {
			if name == "" || name == "." || name == ".." {
				return nil, badArgument(`%s %.80q has an empty name, "." or "..": want a name such as *.log, or a relative path such as logs/*.gz`, flag, text)
			}
		}
		patterns = append(patterns, p)
	}
	return patterns, nil
}

// IsZero reports whether the filter has no patterns.
func (f Filter) IsZero() bool { return len(f.include)+len(f.exclude) == 0 }

// Selects reports whether the filter selects a relative path. The path of a folder ends with a slash.
func (f Filter) Selects(rel string) bool {
	return !f.Excludes(rel) && (len(f.include) == 0 || matchAny(f.include, f.root+rel))
}

// Excludes reports whether a relative path matches an exclude pattern. If the path is a folder, the
// filter then selects nothing in the folder.
func (f Filter) Excludes(rel string) bool { return matchAny(f.exclude, f.root+rel) }

func matchAny(patterns []pattern, rel string) bool {
	return slices.ContainsFunc(patterns, func(p pattern) bool { return p.matches(rel) })
}

// matches reports whether the pattern matches rel or one of the folders that contain rel.
func (p pattern) matches(rel string) bool {
	for start := 0; start < len(rel); {
		name, _, isFolder := strings.Cut(rel[start:], "/")
		end := start + len(name)
		if p.wholePath {
			name = rel[:end]
		}
		if (isFolder || !p.onlyFolders) && doublestar.MatchUnvalidated(p.glob, name) {
			return true
		}
		start = end + 1
	}
	return false
}
