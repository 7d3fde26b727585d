package status

import (
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/protocol/wire"
)

func FuzzParseCollectRequest(f *testing.F) {
	f.Add(`{"abort":true,"age":5}`)
	f.Add(`{"age":-1}`)
	f.Fuzz(func(t *testing.T, text string) {
		q, err := ParseCollectRequest(text)
		if err != nil {
			return
		}
		if back, err := ParseCollectRequest(strings.TrimPrefix(q.Topic(), wire.Do+AskCollect)); err != nil || back != q || q.OlderThan < 0 {
			t.Fatalf("%q decodes as %+v, and then as %+v: %v", text, q, back, err)
		}
	})
}
