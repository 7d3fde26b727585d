package fusefs_test

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/testing/testmain"
)

var (
	firstSeed = flag.Uint64("seed", 1, "first seed of TestRandomOperations")
	seedCount = flag.Uint64("seeds", testmain.Size[uint64](1, 4), "number of seeds of TestRandomOperations")
)

// TestRandomOperations makes the same system calls on a mount and in a local directory, as several users,
// and compares all results and errors. At the end, a second mount must show the same tree, with the same ACLs and
// the same rights for each user.
func TestRandomOperations(t *testing.T) {
	testmain.Slow(t)
	c := newCluster(t)
	var local unix.Statfs_t
	must(t, unix.Statfs(os.TempDir(), &local))
	if local.Type != unix.EXT4_SUPER_MAGIC {
		t.Skip("this test compares with ext4; set TMPDIR to a directory on that file system")
	}
	m := c.mountWith(volume.Options{})
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			name := fmt.Sprint(seed)
			must(t, os.Mkdir(m.path(name), 0o777))
			want, got := newActor(t, publicDir(t), seed), newActor(t, m.path(name), seed)
			var history []string
			for i := range testmain.Size(1500, 3000) {
				w, g := want.step(), got.step()
				if history = append(history, w); g != w {
					t.Fatalf("step %d differs (replay with -seed %d -seeds 1):\n%s\nbut the mount has\n%s",
						i, seed, strings.Join(history[max(0, i-12):], "\n"), g)
				}
			}
			for _, dir := range []string{got.root, c.mount().path(name)} {
				if w, g := describeTree(t, want.root), describeTree(t, dir); g != w {
					t.Errorf("the local tree is\n%s\nbut %s has\n%s", w, dir, g)
				}
			}
		})
	}
}

// actor makes random system calls below a directory. Its choices do not depend on their results.
type actor struct {
	*rand.Rand
	root string
	fds  [4]int
	log  strings.Builder
}

func newActor(t *testing.T, root string, seed uint64) *actor {
	a := &actor{Rand: rand.New(rand.NewPCG(seed, 0)), root: root, fds: [...]int{-1, -1, -1, -1}}
	t.Cleanup(func() {
		for _, fd := range a.fds {
			_ = unix.Close(fd)
		}
	})
	return a
}

// pick returns one of the choices, and logs it.
func pick[T any](a *actor, choices ...T) T {
	choice := choices[a.IntN(len(choices))]
	fmt.Fprintf(&a.log, " %v", choice)
	return choice
}

func (a *actor) name() string {
	return pick(a, "a", "b", "c", "d", "e", "f", "a", "b", "c", "d", "a/a", "a/b", "a/c", "b/a", "b/b", "a/a/a", "a/a/b")
}

func (a *actor) path() string { return filepath.Join(a.root, a.name()) }

func (a *actor) slot() *int { return &a.fds[pick(a, 0, 1, 2, 3)] }

func (a *actor) mode() uint32 {
	return pick[uint32](a, 0o777, 0o777, 0o777, 0o755, 0o666, 0o640, 0o500, 0o1777, 0o2777, 0o2767, 0o4777, 0o6777)
}

// size returns a number near a limit: of inline content, of a page, or of a stripe.
func (a *actor) size() int64 {
	return pick[int64](a, 0, 0, 0, 100, 2000, 4090, 70_000, 4<<20-3000) + pick[int64](a, 0, 1, 6, 48, 49, 5000)
}

func (a *actor) length() int { return pick(a, 0, 1, 50, 700, 2048, 4096, 9000, 150_000) }

func (a *actor) xattr() string { return pick(a, "user.a", "user.b", "trusted.a", "user.") }

// step makes one call, and returns a description of the call and its result.
func (a *actor) step() string {
	a.log.Reset()
	user := pick(a, 0, 0, 0, 1000, 1000, 1001, 1002)
	defer unix.Umask(unix.Umask(pick(a, 0, 0, 0, 0o022, 0o077)))
	op := operations[a.IntN(len(operations))]
	a.log.WriteString(" " + op.name)
	var result any
	var err error
	asMember(user, func() { result, err = op.run(a) })
	var errno unix.Errno
	if errors.As(err, &errno) {
		result = unix.ErrnoName(errno)
	}
	return fmt.Sprintf("%s: %v", &a.log, result)
}

func (a *actor) open() (any, error) {
	slot := a.slot()
	_ = unix.Close(*slot)
	flags := pick(a, unix.O_RDONLY, unix.O_WRONLY, unix.O_RDWR, unix.O_RDWR) | pick(a, 0, unix.O_CREAT, unix.O_CREAT) |
		pick(a, 0, 0, 0, 0, unix.O_APPEND, unix.O_APPEND, unix.O_EXCL, unix.O_TRUNC, unix.O_NOFOLLOW)
	var err error
	*slot, err = unix.Open(a.path(), flags|unix.O_CLOEXEC, a.mode())
	return nil, err
}

func (a *actor) data() []byte {
	data, first := make([]byte, a.length()), a.Uint32()
	for i := range data {
		data[i] = byte(first + uint32(i*7/5))
	}
	return data
}

func (a *actor) pread() (any, error) {
	buf := make([]byte, a.length()+1)
	n, err := unix.Pread(*a.slot(), buf, a.size())
	return digest(buf[:max(n, 0)]), err
}

func (a *actor) pwrite() (any, error) { return unix.Pwrite(*a.slot(), a.data(), a.size()) }

func (a *actor) rename() (any, error) {
	return nil, unix.Renameat2(unix.AT_FDCWD, a.path(), unix.AT_FDCWD, a.path(), pick[uint](a, 0, 0, unix.RENAME_NOREPLACE, unix.RENAME_EXCHANGE))
}

func (a *actor) unlink() (any, error) { return nil, unix.Unlink(a.path()) }

var operations = []struct {
	name string
	run  func(a *actor) (any, error)
}{
	{"open", (*actor).open},
	{"open", (*actor).open},
	{"open", (*actor).open},
	{"pread", (*actor).pread},
	{"pread", (*actor).pread},
	{"pwrite", (*actor).pwrite},
	{"pwrite", (*actor).pwrite},
	{"rename", (*actor).rename},
	{"rename", (*actor).rename},
	{"unlink", (*actor).unlink},
	{"unlink", (*actor).unlink},
	{"write", func(a *actor) (any, error) { return unix.Write(*a.slot(), a.data()) }},
	{"setfl", func(a *actor) (any, error) {
		return unix.FcntlInt(uintptr(*a.slot()), unix.F_SETFL, pick(a, 0, unix.O_APPEND))
	}},
	{"ftruncate", func(a *actor) (any, error) { return nil, unix.Ftruncate(*a.slot(), a.size()) }},
	{"truncate", func(a *actor) (any, error) { return nil, unix.Truncate(a.path(), a.size()) }},
	{"fallocate", func(a *actor) (any, error) {
		const keep = unix.FALLOC_FL_KEEP_SIZE
		mode := pick[uint32](a, 0, keep, keep|unix.FALLOC_FL_PUNCH_HOLE, unix.FALLOC_FL_ZERO_RANGE, keep|unix.FALLOC_FL_ZERO_RANGE)
		return nil, unix.Fallocate(*a.slot(), mode, a.size(), int64(a.length()))
	}},
	{"fstat", func(a *actor) (any, error) {
		var st unix.Stat_t
		err := unix.Fstat(*a.slot(), &st)
		return describeStat(&st), err
	}},
	{"describe", func(a *actor) (any, error) { return describe(a.path()) }},
	{"mkdir", func(a *actor) (any, error) { return nil, unix.Mkdir(a.path(), a.mode()) }},
	{"rmdir", func(a *actor) (any, error) { return nil, unix.Rmdir(a.path()) }},
	{"link", func(a *actor) (any, error) { return nil, unix.Link(a.path(), a.path()) }},
	{"symlink or socket", func(a *actor) (any, error) {
		if pick(a, true, true, false) {
			return nil, unix.Symlink(a.name(), a.path())
		}
		return nil, unix.Mknod(a.path(), unix.S_IFSOCK|a.mode(), 0)
	}},
	{"chmod", func(a *actor) (any, error) { return nil, unix.Chmod(a.path(), a.mode()) }},
	{"chown", func(a *actor) (any, error) {
		return nil, unix.Lchown(a.path(), pick(a, 0, 1000, 1001), pick(a, -1, 1000, 1001))
	}},
	{"utimes", func(a *actor) (any, error) {
		path, at := a.path(), unix.NsecToTimespec(a.Int64N(1e18))
		if err := unix.UtimesNano(path, []unix.Timespec{at, at}); err != nil {
			return nil, err
		}
		var st unix.Stat_t
		err := unix.Stat(path, &st)
		return st.Mtim, err
	}},
	{"setxattr", func(a *actor) (any, error) {
		return nil, unix.Lsetxattr(a.path(), a.xattr(), []byte(pick(a, "", "x", "value")), pick(a, 0, 0, unix.XATTR_CREATE, unix.XATTR_REPLACE))
	}},
	{"getxattr", func(a *actor) (any, error) {
		return unix.Lgetxattr(a.path(), a.xattr(), make([]byte, pick(a, 0, 2, 10)))
	}},
	{"setacl", (*actor).setACL},
	{"setacl", (*actor).setACL},
	{"fsetacl", (*actor).fsetACL},
	{"removeacl", func(a *actor) (any, error) { return nil, unix.Lremovexattr(a.path(), a.aclName()) }},
	{"rights", func(a *actor) (any, error) {
		path := a.path()
		return describeRights(path) + describeACLs(path), nil
	}},
	{"removexattr", func(a *actor) (any, error) { return nil, unix.Lremovexattr(a.path(), a.xattr()) }},
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return fmt.Sprintf("%d bytes %x", len(data), sum[:6])
}

func describeStat(st *unix.Stat_t) string {
	size := st.Size
	if st.Mode&unix.S_IFMT == unix.S_IFDIR {
		size = 0 // Every file system has its own measure.
	}
	return fmt.Sprintf("mode %o links %d owner %d:%d size %d", st.Mode, st.Nlink, st.Uid, st.Gid, size)
}

// describe returns the attributes and the content of a file, a directory or a symbolic link.
func describe(path string) (string, error) {
	var st unix.Stat_t
	if err := unix.Lstat(path, &st); err != nil {
		return "", err
	}
	buf := make([]byte, 1024)
	n, err := unix.Llistxattr(path, buf)
	if err != nil {
		return "", err
	}
	xattrs := slices.DeleteFunc(strings.Split(string(buf[:n]), "\x00"), func(name string) bool {
		// A security module may label local files. asUser keeps the capability for which ext4 lists "trusted.".
		return !strings.HasPrefix(name, "user.") && !strings.HasPrefix(name, "system.")
	})
	slices.Sort(xattrs)
	var content any
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFREG:
		var data []byte
		data, err = os.ReadFile(path)
		content = digest(data)
	case unix.S_IFLNK:
		content, err = os.Readlink(path)
	case unix.S_IFDIR:
		content, err = os.ReadDir(path)
	}
	return fmt.Sprint(describeStat(&st), " ", xattrs, describeACLs(path), " ", content), err
}

func describeTree(t *testing.T, root string) string {
	var tree strings.Builder
	must(t, filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		text, err := describe(path)
		fmt.Fprintf(&tree, ".%s: %s\n", strings.TrimPrefix(path, root), text+describeRights(path))
		return err
	}))
	return tree.String()
}
