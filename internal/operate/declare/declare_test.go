package declare

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

func TestParseRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeffusers:\r\n  ann:\r\n    right: a=r\r\n": `line 3, column 5: the element "right" is unknown`,
		"users: {ann: {secret: hunter2-secret}}":       "column 23: want a mapping",
		"users:\n\tann: {}":                            "line 2 is indented with a tab",
		"users:\n":                                     "the value is missing",
		"users: {a: , a: }":                            "already appears",
		"users: &a {}\nroles: *a":                      "aliases are not supported",
		"users: {}\n---\nroles: {}":                    "second YAML document",
		"users: {a: {disabled: no}}":                   "want true or false",
		"buckets: {a: {compress: hunter2}}":            "want on, off or all",
		`buckets: {a: {compress: ""}}`:                 "want on, off or all",
		"# gr\xf6\xdfe":                                "line 1: the text is not UTF-8",
		strings.Repeat(" ", MaxSize+1):                 "larger than",
	} {
		err := new(Declaration).Add("cluster.yaml", ".", []byte(text))
		if foci.KindOf(err) != foci.Invalid || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.50q: got %v, want %q", text, err, want)
		}
	}
}

func TestCompressionSpellings(t *testing.T) {
	for text, want := range map[string]compression{"true": "on", "FALSE": "off", "on": "on", `"Off"`: "off", "ALL": "all"} {
		var s state
		f, err := parse([]byte("buckets: {logs: {compress: " + text + "}}"))
		if err == nil {
			err = decode(f.root, reflect.ValueOf(&s).Elem())
		}
		if got := s.Buckets["logs"].Compress; err != nil || got != want {
			t.Errorf("%s: got %q and %v, want %q", text, got, err, want)
		}
	}
}

func TestMeetOfDocuments(t *testing.T) {
	const a, b, c = `{"Effect":"Allow","Sid":"a"}`, `{"Effect":"Allow","Sid":"b"}`, `{"Effect":"Allow","Sid":"c"}`
	const x, y = `{"Effect":"Deny","Sid":"x"}`, `{"Effect":"Deny","Sid":"y"}`
	of := func(all ...string) document {
		return document(`{"Statement":[` + strings.Join(all, ",") + `],"Version":"2012-10-17"}`)
	}
	for _, c := range [][3]document{
		{of(a, b, x), of(a, c, y), of(a, x, y)},
		{of(a), of(a, b), of(a)},
		{of(a), of(b), "open"},
		{"", of(a, x), of(x)},
		{`{"Statement":` + a + `}`, of(a), "closed"},
	} {
		if got := meetOfDocuments(c[0], c[1], "open", "closed", 20<<10); got != c[2] {
			t.Errorf("%s and %s: got %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func TestMixedChangesPassThroughTheirMeets(t *testing.T) {
	for other, want := range map[string][]phase{
		aUser: {switching, switching, concluding},
		"ACL": {narrowing, narrowing, narrowing, widening, widening, concluding}, // The third step waits for the gateways.
	} {
		p := &Plan{cluster: new(cluster)}
		changeAccess(p, new(entry), aUser, "old", "meet", "new", nil)
		changeAccess(p, new(entry), other, "old", "meet", "new", nil)
		p.schedule()
		var got []phase
		for _, s := range p.steps {
			got = append(got, s.phase)
		}
		if !slices.Equal(got, want) {
			t.Errorf("a user and %s: the phases are %v, want %v", other, got, want)
		}
	}
}

// FuzzParse checks that every accepted declaration keeps its values when it is printed and parsed again.
func FuzzParse(f *testing.F) {
	sample, err := os.ReadFile("testdata/everything.yaml")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(sample)
	f.Fuzz(func(t *testing.T, text []byte) {
		read := func(text []byte) (s state, err error) {
			d, err := parse(text)
			if err == nil {
				err = decode(d.root, reflect.ValueOf(&s).Elem())
			}
			return s, err
		}
		first, err := read(text)
		if err != nil {
			return
		}
		printed, err := (&Snapshot{root: encode(reflect.ValueOf(first))}).YAML()
		if err != nil {
			t.Fatal(err)
		}
		if second, err := read([]byte(printed)); len(printed) <= MaxSize && (err != nil || !equal(first, second)) {
			t.Fatalf("the printed form differs: %v\n%s", err, printed)
		}
	})
}
