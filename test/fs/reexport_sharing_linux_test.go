package fs

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/testing/testports"
)

// The users of aclFiles. Each user's group has the user's ID. The files belong to the group of nobody.
const owner, colleague, outsider = 2001, 2002, 2003

// aclFiles is a script that creates files whose modes grant more than their ACLs do.
const aclFiles = `
chmod 755 .
mkdir closed inherits
for f in private denied readable later closed/file; do echo secret > $f; done
chown -R 2001:65534 .
chmod 600 private && setfacl -m u:2002:rw private
chmod 644 denied && setfacl -m u:65534:-,g:2003:- denied
chmod 640 readable && setfacl -m u:2002:rw readable
chmod 644 later closed/file
chmod 700 closed && setfacl -m u:2002:rwx closed
chmod 777 inherits && setfacl -m d:u:2002:rwx,d:g::-,d:o::- inherits
`

// mayRead reports whether the mount lets a user read a file.
func (m *mount) mayRead(id int, name string) bool {
	cat := exec.Command("setpriv", "--reuid", fmt.Sprint(id), "--regid", fmt.Sprint(id), "--clear-groups", "cat", name)
	cat.Dir = m.Dir
	return cat.Run() == nil
}

// TestReexportSharesWithMounts checks that the servers of the guide keep the promises of the other mounts.
func TestReexportSharesWithMounts(t *testing.T) {
	needFileServers(t)
	need(t, "setfacl", "setpriv")
	c := startSmallCluster(t)
	c.foci("fs", "create", "data")
	metrics := testports.Addr(t)
	otherHome := c.mount()
	must(t, os.Mkdir(otherHome.path("shared"), 0o755))
	otherHome.source = "home/shared"
	otherHome.remount()
	// The long timeout shows that no check depends on the expiry of a cache.
	home := c.mountSource("home/shared", "--allow-other", "--attr-timeout", "1h", "--metrics", metrics)
	data, otherData := c.mountSource("data", "--allow-other"), c.mountSource("data")
	run(t, home.Dir, "sh", "-ec", aclFiles)
	c.foci("fs", "snapshot", "create", "home", "monday")
	// The kernel caches the real modes of these open files before Ganesha starts.
	for _, name := range []string{"private", "closed", ".snapshots/monday/private"} {
		f, err := os.Open(home.path(name))
		must(t, err)
		defer f.Close()
	}

	s := newFileServer(t, home)
	s.exportSecond(data)
	s.startRPCBind()
	s.startGanesha()
	t.Run("NFS ACLs", func(t *testing.T) { checkACLsByNFS(s.in(t)) })
	t.Run("SMB ACLs", func(t *testing.T) { checkACLsBySMB(s.in(t)) })
	t.Run("locks", func(t *testing.T) { appendInTurns(s.in(t), "/mnt/home", otherHome) })
	t.Run("locks in the second export", func(t *testing.T) { appendInTurns(s.in(t), "/mnt/data", otherData) })
	t.Run("listing", func(t *testing.T) { listByNFS(s.in(t), otherHome, metrics) })
}

// in returns the same server for a subtest.
func (s *fileServer) in(t *testing.T) *fileServer {
	sub := *s
	sub.t = t
	return &sub
}

// mayRead reports whether the client can read a file.
func (c *nfsClient) mayRead(path string) bool {
	c.t.Helper()
	return strings.HasPrefix(c.try("open", path, "r"), "ok") && strings.HasPrefix(c.try("read", path, c.scratch), "ok")
}

func checkACLsByNFS(s *fileServer) {
	t, m := s.t, s.m
	clients := map[int][]*nfsClient{}
	for _, id := range []int{owner, nobody, outsider} {
		clients[id] = []*nfsClient{s.nfsClientAs("3", "/mnt/home", id), s.nfsClientAs("4", "/mnt/home", id)}
	}
	check := func(names ...string) {
		t.Helper()
		for _, name := range names {
			for id, both := range clients {
				for i, client := range both {
					// The mount's check comes first, and leaves the real mode in the kernel.
					if want, got := m.mayRead(id, name), client.mayRead("/"+name); got != want {
						t.Errorf("user %d may read %s on the mount: %v, and through NFSv%d: %v", id, name, want, 3+i, got)
					}
				}
			}
		}
	}
	check("private", "denied", "readable", "later", "closed/file", ".snapshots/monday/private")
	run(t, m.Dir, "setfacl", "-m", "u:65534:-,u:2003:-", "later")
	check("later")
	for i, client := range clients[owner] {
		name := fmt.Sprint("inherits/nfs", i)
		client.do("open", "/"+name, "new")
		client.write("/"+name, []byte("secret"))
		must(t, os.Chown(m.path(name), owner, nobody))
		if check(name); m.mayRead(outsider, name) {
			t.Errorf("%s has not inherited the default ACL", name)
		}
	}

	member := clients[nobody][0]
	member.do("open", "/readable", "r")
	for _, command := range [][]string{{"write", "/readable", member.scratch}, {"list", "/closed"}, {"mkdir", "/closed/new"}} {
		if got := member.try(command...); !strings.HasPrefix(got, "error") {
			t.Errorf("NFS %q by a member of the owning group: %s", command, got)
		}
	}
	if got := run(t, m.Dir, "stat", "-c", "%a", "private"); got != "660" || !m.mayRead(colleague, "private") {
		t.Errorf("the export has changed the ACL's effect on the mount, where the mode is %s", got)
	}
}

func checkACLsBySMB(s *fileServer) {
	t, m := s.t, s.m
	s.startSamba()
	for _, name := range []string{"private", "denied", "readable", "closed/file"} {
		if _, err := s.smb("get " + name + " scratch"); (err == nil) != m.mayRead(nobody, name) {
			t.Errorf("SMB and the mount disagree about %s: SMB returned %v", name, err)
		}
	}
	_, err := s.smb("put passwd inherits/smb; mkdir inherits/dir; put passwd inherits/dir/smb")
	must(t, err)
	for _, name := range []string{"inherits/smb", "inherits/dir/smb"} {
		must(t, os.Chown(m.path(name), owner, nobody))
		for id, want := range map[int]bool{colleague: true, outsider: false} {
			if got := m.mayRead(id, name); got != want {
				t.Errorf("user %d may read %s: %v, against the default ACL:\n%s", id, name, got, run(t, m.Dir, "getfacl", "-Rn", "inherits"))
			}
		}
	}
}

// appendInTurns appends to one file through NFS and through another mount. Each writer takes a lock, and writes at the
// size that it sees.
func appendInTurns(s *fileServer, export string, other *mount) {
	t := s.t
	run(t, other.Dir, "sh", "-ec", "mkdir -m 777 logs; touch logs/log; chmod 666 logs/log; sync logs")
	local, err := os.OpenFile(other.path("logs/log"), os.O_RDWR, 0)
	must(t, err)
	defer local.Close()
	lock := func(kind int16) { must(t, unix.FcntlFlock(local.Fd(), unix.F_SETLKW, &unix.Flock_t{Type: kind})) }
	turns := sized(2, 4)
	for range turns {
		client := s.nfsClientAs("4", export, nobody)
		client.do("open", "/logs/log", "rw")
		client.do("stat", "/logs/log")

		lock(unix.F_WRLCK)
		info, err := local.Stat()
		must(t, err)
		_, err = local.WriteAt([]byte("mount\n"), info.Size())
		must(t, err)
		must(t, local.Sync())
		lock(unix.F_UNLCK)

		client.do("append", "/logs/log", "nfs")
	}
	expectFile(t, other.path("logs/log"), "the log", []byte(strings.Repeat("mount\nnfs\n", turns)))
}

// listByNFS checks that a listing needs no request for each name, and that later opens still see all changes.
func listByNFS(s *fileServer, other *mount, metrics string) {
	const names = 500
	t := s.t
	run(t, other.Dir, "sh", "-ec", fmt.Sprintf("mkdir many few; echo old | tee few/changed few/replaced; cd many; touch $(seq %d); sync .", names))
	for _, version := range []string{"3", "4"} {
		client := s.nfsClient(version)
		client.do("list", "/few")
		before := mountMetric(t, metrics, "requests_total")
		if got := strings.Count(client.do("list", "/many"), "/") + 1; got != names {
			t.Errorf("NFSv%s lists %d names, want %d", version, got, names)
		}
		if got := mountMetric(t, metrics, "requests_total") - before; got > names/2 {
			t.Errorf("listing %d names through NFSv%s took %v requests", names, version, got)
		}

		run(t, other.path("few"), "sh", "-ec", `echo "$0" | tee changed new; mv new replaced; sync .`, "version "+version)
		for _, path := range []string{"/few/changed", "/few/replaced"} {
			client.do("open", path, "r")
			client.expect(path, []byte("version "+version+"\n"))
		}
	}
}
