package deploy

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// enclosureVariable holds the writable directory of a test that runs in its enclosure.
const enclosureVariable = "FOCI_ENCLOSURE"

// enclose runs the present test again in an enclosure, which is a set of namespaces and cgroups with a read-only root and
// no route out. The outer call returns "" when the enclosed test has ended, and the enclosed call returns its writable
// directory.
//
// prepare runs first, outside the enclosure, and may fill that directory. It returns further directories and environment
// variables that the enclosed test needs.
func enclose(t *testing.T, prepare func(dir string) (visible, env []string)) string {
	if dir := os.Getenv(enclosureVariable); dir != "" {
		return dir
	}
	if os.Geteuid() != 0 {
		t.Skip("the enclosure needs root")
	}
	if _, err := os.Stat("/sys/fs/cgroup/memory/tasks"); err != nil {
		t.Skip("the enclosure needs cgroup v1")
	}
	dir := t.TempDir()
	visible, env := prepare(dir)
	self, err := os.Executable()
	check(t, err)
	tree, err := filepath.Abs("../..")
	check(t, err)
	gitDir := strings.TrimSpace(run(t, "git", "rev-parse", "--path-format=absolute", "--git-common-dir"))
	visible = append(visible, tree, gitDir, filepath.Dir(self), filepath.Dir(binary))
	visible = append(visible, programDirs(t, "ip", "unshare", "nsenter", "setpriv")...)
	slices.Sort(visible)

	before := kernelSettings(t)
	group := newCgroup(t, "foci-test-"+rand.Text())
	cmd := group.command("unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--fork", "--kill-child", "testdata/kubelets/enclose.sh", dir,
		self, "-test.v", "-test.run", "^"+t.Name()+"$", "-test.timeout", innerTimeout(t).String())
	cmd.Env = append(env,
		"PATH="+os.Getenv("PATH"), "VISIBLE="+strings.Join(slices.Compact(visible), ":"),
		enclosureVariable+"="+dir, process.BinaryVariable+"="+binary,
		"SUDO_UID="+os.Getenv("SUDO_UID"), // With this variable, git trusts the clone of the user who has run sudo.
	)
	var output strings.Builder
	cmd.Stdout = io.MultiWriter(t.Output(), &output)
	cmd.Stderr = cmd.Stdout
	if err := cmd.Run(); err != nil || !strings.Contains(output.String(), "--- PASS: "+t.Name()+" ") {
		t.Errorf("the enclosed test has not passed: %v", err)
	}
	group.remove(t)
	if after := kernelSettings(t); !maps.Equal(before, after) {
		t.Errorf("the kernel's settings have changed from %v to %v", before, after)
	}
	return ""
}

// innerTimeout lets the enclosed test time out first, so that the outer test can still remove the cgroups and the files.
func innerTimeout(t *testing.T) time.Duration {
	deadline, ok := t.Deadline()
	if !ok {
		return 0
	}
	return time.Until(deadline) * 9 / 10
}

// programDirs returns the directory of each program, or skips the test if a program is missing.
func programDirs(t *testing.T, programs ...string) (dirs []string) {
	for _, program := range programs {
		dirs = append(dirs, filepath.Dir(need(t, program)))
	}
	return dirs
}

// hostCommand returns the first process of a new host in the enclosure. The host has its own namespaces and cgroups, and
// its interface eth0 is on the bridge br0.
func hostCommand(t *testing.T, name, mac string, args ...string) (*exec.Cmd, cgroup) {
	run(t, "ip", "netns", "add", name)
	run(t, "ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "address", mac, "netns", name)
	run(t, "ip", "link", "set", name, "master", "br0", "up")
	group := newCgroup(t, name)
	enter := []string{"nsenter", "--net=/run/netns/" + name, "unshare", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--fork", "--kill-child"}
	return group.command(append(enter, args...)...), group
}

// kernelSettings returns the settings that a kubelet or kube-proxy changes when it runs without an enclosure.
func kernelSettings(t *testing.T) map[string]string {
	settings := map[string]string{}
	for _, pattern := range []string{
		"/proc/sys/vm/overcommit_memory", "/proc/sys/vm/panic_on_oom", "/proc/sys/kernel/panic*", "/proc/sys/kernel/keys/root_*",
		"/proc/sys/kernel/hostname", "/proc/sys/net/ipv4/ip_forward", "/proc/sys/net/netfilter/nf_conntrack_max", "/sys/module/nf_conntrack/parameters/hashsize",
	} {
		paths, err := filepath.Glob(pattern)
		check(t, err)
		for _, path := range paths {
			settings[path] = read(t, path)
		}
	}
	return settings
}

// cgroup lists the directories of one cgroup, one in each mounted hierarchy.
type cgroup []string

// newCgroup creates a child of the cgroup that the test is in.
func newCgroup(t *testing.T, name string) (group cgroup) {
	t.Cleanup(func() { group.remove(t) })
	for line := range strings.Lines(read(t, "/proc/self/cgroup")) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		hierarchy := filepath.Join("/sys/fs/cgroup", cmp.Or(strings.TrimPrefix(parts[1], "name="), "unified"))
		if _, err := os.Stat(hierarchy); err != nil && parts[0] == "0" { // The hierarchy of cgroup v2 is optional.
			continue
		}
		parent := filepath.Join(hierarchy, parts[2])
		dir := filepath.Join(parent, name)
		check(t, os.Mkdir(dir, 0o755))
		group = append(group, dir)
		switch controllers := strings.Split(parts[1], ","); {
		case slices.Contains(controllers, "cpuset"):
			for _, file := range []string{"cpuset.cpus", "cpuset.mems"} {
				write(t, filepath.Join(dir, file), read(t, filepath.Join(parent, file)))
			}
		case slices.Contains(controllers, "cpu"):
			// With the default weight, all processes of the cgroup together would get the CPU share of one outside thread.
			write(t, filepath.Join(dir, "cpu.shares"), "4096")
		}
	}
	return group
}

// command returns a command that runs in the cgroup, and that is killed if the test's process dies.
func (g cgroup) command(args ...string) *exec.Cmd {
	const join = `while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; exec setpriv --pdeathsig KILL "$@"`
	return exec.Command("sh", slices.Concat([]string{"-ec", join, "sh"}, g, []string{"--"}, args)...)
}

// remove waits until the processes of the cgroup have ended, and removes the cgroup and its descendants.
func (g cgroup) remove(t *testing.T) {
	testwait.Until(t, patience, "the cgroups are removed", func() (err error) {
		var dirs []string
		for _, top := range g {
			_ = filepath.WalkDir(top, func(path string, entry fs.DirEntry, err error) error { // A missing directory has been removed.
				if err == nil && entry.IsDir() {
					dirs = append(dirs, path)
				}
				return nil
			})
		}
		for _, dir := range slices.Backward(dirs) {
			err = errors.Join(err, os.Remove(dir))
		}
		return err
	})
}
