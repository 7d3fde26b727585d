package fusefs_test

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// Mount a caches a file as the user's own, and then mount b gives the file to another user.
func TestStickyBitUsesCurrentOwners(t *testing.T) {
	t.Parallel()
	const user, other = 1000, 1001
	a, b := twoMounts(t)
	for name, remove := range map[string]func(dir string) error{
		"unlink":  func(dir string) error { return unix.Unlink(dir + "/f") },
		"rename":  func(dir string) error { return unix.Rename(dir+"/f", dir+"/moved") },
		"replace": func(dir string) error { return unix.Rename(dir+"/own", dir+"/f") },
		"exchange": func(dir string) error {
			return unix.Renameat2(unix.AT_FDCWD, dir+"/own", unix.AT_FDCWD, dir+"/f", unix.RENAME_EXCHANGE)
		},
	} {
		dir := a.path(name)
		must(t, os.Mkdir(dir, 0o777))
		must(t, unix.Chmod(dir, 0o1777))
		for _, file := range []string{"/f", "/own"} {
			write(t, dir+file, "content")
			must(t, os.Chown(dir+file, user, user))
		}
		must(t, os.Chown(b.path(name+"/f"), other, other))
		var err error
		asUser(user, func() { err = remove(dir) })
		wantErrno(t, name, err, unix.EPERM)

		asUser(user, func() { err = withFileOwnerCapability(func() error { return remove(dir) }) })
		must(t, err)
	}
}

// withFileOwnerCapability gives CAP_FOWNER back to a thread that has lost it in asUser, and calls f.
func withFileOwnerCapability(f func() error) error {
	header, sets := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	if err := unix.Capget(&header, &sets[0]); err != nil {
		return err
	}
	sets[0].Effective |= 1 << unix.CAP_FOWNER
	if err := unix.Capset(&header, &sets[0]); err != nil {
		return err
	}
	return f()
}
