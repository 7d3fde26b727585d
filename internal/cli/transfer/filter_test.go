package transfer

import (
	"errors"
	"strings"
	"testing"
)

func TestFilter(t *testing.T) {
	paths := strings.Fields("a.log a.txt d d/ d/a.log d/e/ d/e/b.txt x/d x/d/c.jpg [1].txt")
	for _, c := range []struct{ include, exclude, want string }{
		{"", "", strings.Join(paths, " ")},
		{"*.log", "", "a.log d/a.log"},
		{"/*.log", "", "a.log"},
		{"d", "", "d d/ d/a.log d/e/ d/e/b.txt x/d x/d/c.jpg"},
		{"d/", "", "d/ d/a.log d/e/ d/e/b.txt x/d/c.jpg"},
		{"d/**", "", "d/ d/a.log d/e/ d/e/b.txt"},
		{"d/*.*", "", "d/a.log"},
		{"d/**/*.txt", "", "d/e/b.txt"},
		{"*.{jpg,log} a.t?t", "", "a.log a.txt d/a.log x/d/c.jpg"},
		{`\[1\].txt`, "", "[1].txt"},
		{"*.LOG", "", ""},
		{"", "d *.log", "a.txt [1].txt"},
		{"*.txt", "e", "a.txt [1].txt"},
		{"a.log", "*.log", ""},
	} {
		f, err := ParseFilter(strings.Fields(c.include), strings.Fields(c.exclude))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, p := range paths {
			if f.Selects(p) {
				got = append(got, p)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("include %q and exclude %q select %q, want %q", c.include, c.exclude, got, c.want)
		}
	}
}

func TestFilterRejectsBadPatterns(t *testing.T) {
	for _, text := range []string{"", "/", "[a", "{a,b", `a\`, "./a", "../a", "a//b", "*", "**"} {
		if _, err := ParseFilter(nil, []string{text}); !errors.As(err, new(*ArgumentError)) || !strings.Contains(err.Error(), "--exclude") {
			t.Errorf("--exclude %q: %v", text, err)
		}
	}
}

// An excluded folder hides everything in it, which lets a walk skip the folder.
func FuzzFilter(f *testing.F) {
	f.Add("d/**", "d", "a.txt")
	f.Add("*.{a,b}", "x.a", "y/z")
	f.Fuzz(func(t *testing.T, text, folder, name string) {
		if len(text) > 40 { // Nested alternatives take exponential time.
			return
		}
		filter, err := ParseFilter([]string{"**"}, []string{text})
		if err == nil && filter.Excludes(folder+"/") && filter.Selects(folder+"/"+name) {
			t.Errorf("%q excludes the folder %q, but not %q in it", text, folder, name)
		}
	})
}
