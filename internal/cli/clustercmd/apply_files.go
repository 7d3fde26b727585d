package clustercmd

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/declare"
)

// pathList is the value of the repeatable flag -f. It implements pflag.Value and pflag.SliceValue. pflag's own list
// types would change the default that the flag has in earlier releases from "" to "[]".
type pathList []string

func (l *pathList) Type() string          { return "path" }
func (l *pathList) String() string        { return strings.Join(*l, ",") }
func (l *pathList) GetSlice() []string    { return *l }
func (l *pathList) Append(p string) error { return l.Set(p) }
func (l *pathList) Set(p string) error    { return l.Replace(append(*l, p)) }

func (l *pathList) Replace(paths []string) error {
	*l = paths
	return nil
}

// readDeclaration reads the files and directories that -f names. A file that is named twice is read once.
//
// Subdirectories are not read, because they may hold other clusters' files. If a subdirectory has a declaration file, a
// prune would remove that file's resources. In that case readDeclaration fails if the prunes argument is true, and
// otherwise prints a warning.
func readDeclaration(a *command.App, paths []string, prunes bool) (*declare.Declaration, error) {
	if len(paths) == 0 || slices.Contains(paths, "") {
		return nil, command.Usagef("give the declaration with -f FILE; see foci apply --help")
	}
	var files, nested []string
	for _, path := range paths {
		direct, below, err := declarationFiles(path)
		if err != nil {
			return nil, err
		}
		files, nested = append(files, direct...), append(nested, below...)
	}
	d, isRead := new(declare.Declaration), map[string]bool{}
	for _, path := range files {
		if isRead[absolutePath(path)] {
			continue
		}
		isRead[absolutePath(path)] = true
		text, err := a.ReadText(path, declare.MaxSize)
		if err != nil {
			return nil, err
		}
		name := path
		if path == "-" {
			name = "standard input"
		}
		if err := d.Add(name, filepath.Dir(path), text); err != nil {
			return nil, err
		}
	}
	for _, path := range nested {
		if isRead[absolutePath(path)] {
			continue
		}
		if prunes {
			return nil, command.Usagef("%s is in a subdirectory and is not read, so --prune could remove its resources: "+
				"add its directory with -f, or name only the files to apply", path)
		}
		a.Message("warning: %s is in a subdirectory and is not read; to apply it, add its directory with -f", path)
	}
	return d, nil
}

// absolutePath makes a path absolute. It returns the path unchanged if the working directory is unknown.
func absolutePath(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// declarationFiles returns the files that one value of -f stands for, and the declaration files in its subdirectories.
func declarationFiles(path string) (direct, nested []string, err error) {
	if path == "-" || !isDirectory(path) {
		return []string{path}, nil, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, nil, err
	}
	for _, e := range entries {
		switch child := filepath.Join(path, e.Name()); {
		case isNoDeclaration(e.Name()):
		case isDirectory(child):
			nested = append(nested, declarationsBelow(child)...)
		case hasDeclarationExtension(child):
			direct = append(direct, child)
		}
	}
	if len(direct) == 0 {
		return nil, nil, fmt.Errorf("the directory %s has no .yaml, .yml or .json file: name the files, or the directory that holds them", path)
	}
	return direct, nested, nil
}

// declarationsBelow returns the declaration files in the readable parts of a directory tree.
func declarationsBelow(dir string) (found []string) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error { // The function returns no error.
		switch {
		case err != nil, path == ".":
		case e.IsDir() && isNoDeclaration(e.Name()):
			return fs.SkipDir
		case !e.IsDir() && !isNoDeclaration(e.Name()) && hasDeclarationExtension(path):
			found = append(found, filepath.Join(dir, path))
		}
		return nil
	})
	return found
}

// isDirectory reports whether a path leads to a directory. It ignores errors, because the later read reports them.
func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// isNoDeclaration reports whether to skip a directory entry. It matches "secrets", the folder that foci export uses for
// secrets, and hidden entries, such as editors' lock files and the internal folders of a mounted ConfigMap.
func isNoDeclaration(name string) bool { return name == "secrets" || strings.HasPrefix(name, ".") }

func hasDeclarationExtension(path string) bool {
	return slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(path)))
}
