package s3clients

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// foci and rclone restore the modification times and permissions that the other has stored.
func TestRcloneSharesFileAttributes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	rcloneConfig(t, dir, endpoint, pair)
	mtime, file := time.Unix(1700000000, 123456700), filepath.Join(dir, "files", "run.html")
	must(t, errors.Join(os.Mkdir(filepath.Dir(file), 0o755), os.WriteFile(file, []byte("x"), 0o600), os.Chmod(file, 0o751), os.Chtimes(file, mtime, mtime)))
	foci := func(args ...string) string { return program(t, dir, binary, append(args, "-R", remote)...) }

	program(t, dir, "rclone", "copy", "--metadata", "files", "foci:rclone-attributes/by-rclone")
	foci("sync", "files", "foci://rclone-attributes/by-foci")
	foci("sync", "foci://rclone-attributes/by-rclone", "to-foci")
	program(t, dir, "rclone", "copy", "--metadata", "foci:rclone-attributes/by-foci", "to-rclone")
	for _, folder := range []string{"to-foci", "to-rclone"} {
		info, err := os.Stat(filepath.Join(dir, folder, "run.html"))
		must(t, err)
		if info.Mode() != 0o751 || !info.ModTime().Equal(mtime) {
			t.Errorf("the file in %s has %v and %v", folder, info.Mode(), info.ModTime())
		}
	}
	if out := foci("sync", "files", "foci://rclone-attributes/by-rclone"); !strings.Contains(out, "1 unchanged, 0 removed, 0 skipped") {
		t.Errorf("foci changes the upload of rclone: %s", out)
	}
	if out := program(t, dir, "rclone", "sync", "--dry-run", "files", "foci:rclone-attributes/by-foci"); strings.Contains(out, "Skipped") {
		t.Errorf("rclone would change the upload of foci: %s", out)
	}
	program(t, dir, "rclone", "purge", "foci:rclone-attributes")
}
