package expiry

import (
	"encoding/json"
	"testing"
)

func FuzzMemo(f *testing.F) {
	f.Add([]byte(`{"began":"2026-01-01T00:00:00Z","next":{"bucket":"b","rules":"00","step":1,"after":"k"},"failed":[{"bucket":"a"}]}`))
	f.Add([]byte(`{"listed":true,"failed":7}`))
	f.Fuzz(func(t *testing.T, memo []byte) {
		if p := parseMemo(memo); !json.Valid(memo) && (p.Listed || p.Bucket() != "") {
			t.Errorf("a damaged memo gives the progress %+v", p)
		}
	})
}
