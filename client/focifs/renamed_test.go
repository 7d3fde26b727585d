package focifs_test

import (
	"errors"
	"testing"
	"time"

	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestCreationUsesCurrentPath(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		x := newFixture(t, focifs.CreateOptions{})
		a, b := x.open(focifs.Options{AttrTimeout: time.Hour}), x.open(focifs.Options{AttrTimeout: time.Hour})
		must(t, b.MkdirAll("spool/in", 0o755))
		for kind, create := range map[string]func() error{
			"file":      func() error { return b.WriteFile("spool/in/job", nil, 0o644) },
			"directory": func() error { return b.Mkdir("spool/in/job", 0o755) },
			"symlink":   func() error { return b.Symlink("target", "spool/in/job") },
		} {
			must(t, errors.Join(a.Rename("spool", kind), a.MkdirAll("spool/in", 0o755)))
			must(t, create())
			must(t, a.Remove("spool/in/job"))
		}
	})
}
