package settings

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/base/event"
)

// traced is an error that prints more than its message if it is asked, as those of Pebble do.
type traced struct{ error }

func (e traced) Format(s fmt.State, _ rune) {
	_, _ = io.WriteString(s, e.Error())
	if s.Flag('+') {
		_, _ = io.WriteString(s, " stack trace")
	}
}

func TestLogger(t *testing.T) {
	for format, want := range map[string]string{"": "msg=full part=disk after=2s err=EIO\n", "json": `"msg":"full","part":"disk","after":"2s","err":"EIO"}` + "\n"} {
		var out bytes.Buffer
		log, events, _ := (&Node{LogFormat: format}).Logger(&out)
		event.Of(log, event.Disk).Info("full", "after", 2*time.Second, "err", traced{errors.New("EIO")})
		if !strings.HasSuffix(out.String(), want) || len(events.Since(time.Time{})) != 1 {
			t.Errorf("%q: %s, want %s", format, out.String(), want)
		}
	}
}
