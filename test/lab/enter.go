package lab

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/test/process"
)

// insideEnv is the environment variable that marks a process as running inside the lab.
const insideEnv = "FOCI_LAB_INSIDE"

// unavailableReason is the reason why this machine cannot run a lab, or "" if it can.
var unavailableReason string

// binary is the path of the foci binary, which is built once.
var binary string

// Full reports whether scenarios run at full length.
func Full() bool { return os.Getenv("FOCI_LAB") == "full" }

func labRequired() bool { return Full() || os.Getenv("FOCI_LAB") == "ci" }

// Main implements TestMain for packages that use the lab. It returns the exit status.
func Main(m *testing.M) int {
	if os.Getenv(insideEnv) == "" {
		if unavailableReason = missingPrerequisite(); unavailableReason == "" {
			status, err := reexec()
			if err == nil {
				return status
			}
			unavailableReason = "cannot create namespaces: " + err.Error()
		}
		return refuseOrRun(m)
	}
	dir, err := os.MkdirTemp("", "foci-lab-*")
	if err != nil {
		unavailableReason = err.Error()
		return refuseOrRun(m)
	}
	defer os.RemoveAll(dir)
	if err := errors.Join(setUpMounts(), build(dir)); err != nil {
		unavailableReason = err.Error()
	}
	return refuseOrRun(m)
}

// refuseOrRun runs the tests, which skip if the lab is unavailable. It fails instead if
// FOCI_LAB requires the lab.
func refuseOrRun(m *testing.M) int {
	if unavailableReason != "" && labRequired() {
		fmt.Fprintln(os.Stderr, "lab:", unavailableReason)
		return 1
	}
	return m.Run()
}

// missingPrerequisite describes a missing prerequisite for creating namespaces, or returns "".
func missingPrerequisite() string {
	if os.Getenv("FOCI_LAB") == "off" {
		return "FOCI_LAB is off"
	}
	if flag.Parse(); !labRequired() && !testmain.System() {
		return testmain.SystemOff
	}
	if runtime.GOOS != "linux" {
		return "network namespaces need Linux"
	}
	for _, name := range []string{"ip", "nft"} {
		if _, err := exec.LookPath(name); err != nil {
			return "program " + name + " is missing: install iproute2 and nftables"
		}
	}
	return ""
}

// reexec re-executes the test binary as the first process of new namespaces. When that child
// exits, the kernel kills every process in the namespaces and removes them. The child is
// killed if this process dies.
func reexec() (int, error) {
	runtime.LockOSThread() // Pdeathsig fires when this thread exits, not the process
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), insideEnv+"=1")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = newNamespaces()
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT)
	go func() {
		for s := range signals {
			_ = cmd.Process.Signal(s)
		}
	}()
	err := cmd.Wait()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		return 1, nil //nolint:nilerr // the child started, so report a failure instead of skipping the tests
	}
	return max(cmd.ProcessState.ExitCode(), btoi(err != nil)), nil
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// setUpMounts sets up the private mounts that ip needs, for the names of network namespaces and
// for per-host files in /etc.
func setUpMounts() error {
	if err := makeMountsPrivate(); err != nil {
		return fmt.Errorf("mounts cannot be made private: %w", err)
	}
	if err := mount("proc", "/proc", ""); err != nil {
		return fmt.Errorf("mounting /proc: %w", err)
	}
	run, err := filepath.EvalSymlinks("/var/run")
	if err != nil {
		return err
	}
	for _, dir := range []string{run, "/etc/netns"} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		if err := mount("tmpfs", dir, "size=16m"); err != nil {
			return fmt.Errorf("mounting %s: %w", dir, err)
		}
	}
	return ip("link set lo up")
}

// build compiles foci.
func build(dir string) (err error) {
	binary, err = process.Build(dir)
	return err
}

// ip runs the ip program with one command per line.
func ip(lines ...string) error {
	return feed(exec.Command("ip", "-batch", "-"), strings.Join(lines, "\n")+"\n")
}

// feed runs a command with text on its standard input.
func feed(cmd *exec.Cmd, text string) error {
	cmd.Stdin = strings.NewReader(text)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%sinput:\n%s", strings.Join(cmd.Args, " "), err, out, text)
	}
	return nil
}
