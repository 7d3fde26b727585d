package throttle

import (
	"encoding/json"
	"testing"
)

func FuzzParseLimit(f *testing.F) {
	for _, seed := range []string{`{"requests_per_second":5,"bytes_per_second":65536}`, `{"bytes_per_second":-1}`, `{"bytes_per_second":1}`, `[`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		l, err := parseLimit(text)
		if err != nil {
			return
		}
		stored, _ := json.Marshal(l)
		if again, err := parseLimit(stored); err != nil || again != l || l.Requests < 0 || l.Bytes != 0 && l.Bytes < MinBytes {
			t.Errorf("%q was parsed as %+v, and then as %+v, %v", text, l, again, err)
		}
	})
}
