package focifs_test

import (
	"io/fs"
	"os"
	"syscall"
	"testing"

	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestChangesRemovePrivileges(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const privileged, capability = 0o755 | fs.ModeSetuid | fs.ModeSetgid, "security.capability"
		fsys := newFixture(t, focifs.CreateOptions{}).open(focifs.Options{})
		wantMode := func(what, name string, want fs.FileMode) {
			info, err := fsys.Stat(name)
			if must(t, err); info.Mode() != want {
				t.Errorf("the mode after %s is %v, want %v", what, info.Mode(), want)
			}
		}
		f := openFile(t, fsys, "f", os.O_CREATE|os.O_WRONLY)
		for what, change := range map[string]func() error{
			"Write":         func() error { return errorOf(f.WriteString("x")) },
			"File.Truncate": func() error { return f.Truncate(1) },
			"Truncate":      func() error { return fsys.Truncate("f", 2) },
			"O_TRUNC":       func() error { return fsys.WriteFile("f", nil, 0) },
			"Chown":         func() error { return fsys.Chown("f", 7, -1) },
			"Lchown":        func() error { return fsys.Lchown("f", -1, 7) },
		} {
			must(t, fsys.Chmod("f", privileged))
			must(t, fsys.SetXattr("f", capability, []byte("all")))
			wantMode("Chmod", "f", privileged)
			must(t, change())
			wantMode(what, "f", 0o755)
			wantError(t, "the capabilities after "+what, errorOf(fsys.GetXattr("f", capability)), syscall.ENODATA)
		}
		must(t, fsys.Mkdir("d", 0o755|fs.ModeSetgid))
		must(t, fsys.Chown("d", 7, 7))
		wantMode("Chown of a directory", "d", 0o755|fs.ModeSetgid|fs.ModeDir)
	})
}
