package bucketfs

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/foci-store/foci"
)

// Every component gets a valid file name, from which a lookup finds the component again.
func FuzzNames(f *testing.F) {
	for _, name := range []string{"", "a", "..", "%file%a", "%long%", reservedName, strings.Repeat("x", 250), "x" + strings.Repeat("😀", 70)} {
		f.Add(name, false, true)
		f.Add(name, true, false)
	}
	f.Fuzz(func(t *testing.T, component string, isDir, shadowed bool) {
		parseName(component)
		if strings.Contains(component, "/") || foci.ValidateKey("a"+component) != nil {
			return
		}
		bare := component
		if isDir {
			component, shadowed = component+"/", false
		}
		name := nameOf("", component, shadowed)
		if name == "" || name == "." || name == ".." || len(name) > maxName || strings.Contains(name, "/") || !utf8.ValidString(name) {
			t.Fatalf("%q has the invalid name %q", component, name)
		}
		parsed, isLong, ok := parseName(name)
		switch {
		case isPlain("", name) && name == bare && !shadowed:
		case ok && parsed == component:
		case ok && isLong && strings.HasPrefix(component, parsed):
		default:
			t.Errorf("%q has the name %q, which stands for %q", component, name, parsed)
		}
	})
}
