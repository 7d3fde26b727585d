package contexts

import (
	"bytes"
	"encoding/json"
	"testing"
)

// FuzzParse checks that accepted contexts can be written and read again without a change.
func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"selected":"home","contexts":[{"name":"home","remotes":["10.0.0.17:1025"]}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		all, err := parse(text)
		if err != nil {
			return
		}
		written, err := json.Marshal(all)
		if err != nil {
			t.Fatal(err)
		}
		if all, err = parse(written); err != nil {
			t.Fatalf("%s: %v", written, err)
		}
		if again, err := json.Marshal(all); err != nil || !bytes.Equal(again, written) {
			t.Errorf("%s became %s, %v", written, again, err)
		}
	})
}
