package fs

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// homeToExtract fills the directory ann.
const homeToExtract = `
mkdir -p ann/sub ann/readonly ann/shared ann/empty ann/dev; cd ann
for name in mode owner time kind content twin1 twin2 acl xattr sub/a readonly/a shared/plain suid; do echo text >$name; done
ln sub/a hard; ln -s sub/a link; ln -P link hardlink; ln -s gone dangling; mkfifo -m 640 fifo
mknod -m 620 dev/char c 1 3; mknod -m 600 dev/block b 259 300
echo boot >sparse; truncate -s 1T sparse; echo end >>sparse; truncate -s 2T sparse; cp --sparse=always sparse filled
setfacl -m u:77:r acl; setfacl -d -m u:77:rwx shared; setfattr -n user.a -v 1 xattr sub
chown -hR 1234:2345 .; chmod 4755 suid; chmod 2775 sub; chmod 555 readonly; chmod 1777 empty
find . -exec touch -h -d '2001-02-03 04:05:06.789' {} +`

// laterChanges alters an extraction of homeToExtract.
const laterChanges = `
chmod 777 mode; chown 77 owner 2>/dev/null || true; touch time; touch -h link; echo other >content; ln -f twin1 twin2
rm kind hard dangling fifo; mkdir kind; cp -p sub/a hard; echo text >dangling; ln -s sub fifo
rmdir empty; ln -s sub empty; chmod 700 sub; setfattr -n user.b -v 2 xattr; echo other >shared/plain
echo other | dd of=filled bs=1G seek=7 conv=notrunc status=none; touch -r sparse filled`

// describeFiles returns the attributes of each file below a directory, and the start of its content.
func describeFiles(t *testing.T, dir string, ignoredBits uint32) map[string]string {
	all, firstNames := map[string]string{}, map[uint64]string{}
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err = cmp.Or(err, unix.Lstat(path, &st)); err != nil || path == dir {
			return err
		}
		name := path[len(dir)+1:]
		firstNames[st.Ino] = cmp.Or(firstNames[st.Ino], name)
		target, _ := os.Readlink(path)
		text := fmt.Sprintf("%o %d:%d %v device %d, same as %s, to %q", st.Mode&^ignoredBits, st.Uid, st.Gid, st.Mtim, st.Rdev, firstNames[st.Ino], target)
		for _, attr := range []string{"user.a", "user.b", "system.posix_acl_access", "system.posix_acl_default"} {
			value := make([]byte, 256)
			n, _ := unix.Lgetxattr(path, attr, value)
			text += fmt.Sprintf(" [%x]", value[:max(n, 0)])
		}
		if e.Type().IsRegular() {
			f, err := os.Open(path)
			must(t, err)
			defer f.Close()
			for _, offset := range []int64{0, 7 << 30, 1 << 40} {
				data := make([]byte, 8)
				n, _ := f.ReadAt(data, offset)
				text += fmt.Sprintf(" %q", data[:n])
			}
			text += fmt.Sprintf(" %d bytes in %d MiB", st.Size, st.Blocks>>11)
		}
		all[name] = text
		return nil
	}))
	return all
}

func TestExtractAgreesWithTar(t *testing.T) {
	parallelUnlessFull(t)
	need(t, "tar", "setfacl", "setfattr", "setpriv")
	const nobody = 65534
	m := startSmallCluster(t).mount()
	run(t, m.path(), "sh", "-ec", homeToExtract)
	dir := t.TempDir()
	run(t, dir, "tar", "--xattrs", "--acls", "--sparse", "--numeric-owner", "-C", m.path("ann"), "-cf", "ann.tar", ".")
	m.finish()
	m.c.foci("backups", "create", "--plain", filepath.Join(dir, "backup"))
	run(t, dir, "cp", binary, "foci")
	run(t, dir, "chown", "-R", fmt.Sprint(nobody), ".")
	must(t, os.Chmod(filepath.Dir(dir), 0o755))

	// as runs a script as a user, and returns its output and its exit status.
	as := func(uid uint32, script string) (string, int) {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir, cmd.Env = dir, m.c.command().Env
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
		out, _ := cmd.CombinedOutput()
		return string(out), cmd.ProcessState.ExitCode()
	}
	want := func(uid uint32, script string, status int, texts ...string) {
		t.Helper()
		out, got := as(uid, script)
		if got != status || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
			t.Errorf("user %d, %s: status %d, want %d and %q:\n%s", uid, script, got, status, texts, out)
		}
	}
	const extract = "ulimit -t 10; exec ./foci backups extract backup " // Reading the holes would take hours.
	for _, uid := range []uint32{0, nobody} {
		ours, theirs := fmt.Sprint("foci", uid), fmt.Sprint("tar", uid)
		status, ignoredBits := 0, uint32(0)
		if uid != 0 { // Neither program may create devices. Without -p, tar would drop these bits too.
			status, ignoredBits = 1, unix.S_ISUID|unix.S_ISGID
		}
		compare := func(flags string) {
			t.Helper()
			want(uid, "mkdir -p "+theirs+"; tar -p --xattrs --acls -xf ann.tar -C "+theirs, 2*status)
			want(uid, extract+"home/ann "+ours+flags, status, []string{"", "dev/block is not extracted"}[status])
			got, wanted := describeFiles(t, filepath.Join(dir, ours), ignoredBits), describeFiles(t, filepath.Join(dir, theirs), ignoredBits)
			for _, name := range slices.Sorted(maps.Keys(wanted)) {
				if got[name] != wanted[name] {
					t.Errorf("user %d%s: %s is\n%s, but tar makes it\n%s", uid, flags, name, got[name], wanted[name])
				}
			}
			if len(got) != len(wanted) {
				t.Errorf("user %d%s: got %d files, want %d", uid, flags, len(got), len(wanted))
			}
		}
		compare("")
		want(uid, extract+"home/ann "+ours, status, "extracted 0 files")
		want(uid, "cd "+ours+laterChanges+"\ncd ../"+theirs+laterChanges, 0)
		want(uid, extract+"home/ann "+ours, 1, "ann/mode is not", "ann/time is not", "ann/sub is not", "ann/filled is not", "--overwrite")
		compare(" --overwrite")
	}

	if got := run(t, dir, "stat", "-c", "%u %a", "foci0"); got != "1234 700" {
		t.Errorf("the new target has the owner and mode %s, want the saved owner and a private mode", got)
	}
	for _, says := range []string{"lack their owners", "has another owner"} { // A repeated command must not hide the loss.
		want(0, "setpriv --bounding-set -chown --inh-caps -chown ./foci backups extract backup home/ann/sub squashed", 1, says)
	}
}
