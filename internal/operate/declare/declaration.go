package declare

import (
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/foci-store/foci"
)

// Declaration is the union of its files. The zero value has no files.
type Declaration struct {
	files []*file
	// places holds the file and the line of each resource, by section and name.
	places map[[2]string]string
}

// file is a parsed file whose elements all have known names and the right types.
type file struct {
	name  string // name identifies the file in errors.
	dir   string // dir is the directory at which the relative paths of secrets start.
	root  *yaml.Node
	lines []string
	// isRequest reports whether the settings come from a [Request], and so have no file name or line numbers.
	isRequest bool
	isDirect  bool // isDirect repeats [Options.Direct].
}

// Add parses a file without contacting a cluster, and adds the file's resources. Errors refer to the file by the given name, and
// the relative paths of the file's secrets start at dir.
//
// Add refuses a resource that another file declares, because the order of the files would otherwise decide who has access.
// Its errors have the kind Invalid. Do not use the declaration after an error.
func (d *Declaration) Add(name, dir string, text []byte) error {
	f, err := parse(text)
	if err == nil {
		f.name, f.dir = name, dir
		err = d.claimResources(f)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	d.files = append(d.files, f)
	return nil
}

// claimResources records the file and the line at which each of a file's resources is declared. It fails if a resource
// has already been declared.
func (d *Declaration) claimResources(f *file) error {
	if d.places == nil {
		d.places = map[[2]string]string{}
	}
	return eachPair(f.root, func(section, listed *yaml.Node) error {
		return eachPair(listed, func(key, _ *yaml.Node) error {
			resource := [2]string{section.Value, key.Value}
			if other, taken := d.places[resource]; taken {
				return at(key, invalid("%s: %q is also declared in %s: keep each resource in one file", section.Value, foci.Clip(key.Value), other))
			}
			d.places[resource] = fmt.Sprintf("%s, line %d", f.name, key.Line)
			return nil
		})
	})
}

// lists reports whether any file declares a resource.
func (d *Declaration) lists(section, name string) bool {
	_, found := d.places[[2]string{section, name}]
	return found
}

// filesWith returns the files that have a section, even an empty one.
func (d *Declaration) filesWith(section string) (found []*file) {
	for _, f := range d.files {
		if child(f.root, section) != nil {
			found = append(found, f)
		}
	}
	return found
}

// at adds the file's name and the position of a YAML node to an error.
func (f *file) at(n *yaml.Node, err error) error { return fmt.Errorf("%s: %w", f.name, at(n, err)) }
