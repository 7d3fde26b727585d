package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

const unitFile = "../../deploy/systemd/foci.service"

// Every Debian system has /bin/sh. Any other program would need a dependency of the package.
func TestUnitRunsOnlyInstalledPrograms(t *testing.T) {
	commands := regexp.MustCompile(`(?m)^Exec\w+=(\S+)`).FindAllStringSubmatch(read(t, unitFile), -1)
	if len(commands) == 0 {
		t.Fatal("the unit has no commands")
	}
	for _, c := range commands {
		if c[1] != "/usr/bin/foci" && c[1] != "/bin/sh" {
			t.Errorf("%s: the package does not depend on this program", c[0])
		}
	}
}

func TestUnitReloadSendsHangupWithoutPath(t *testing.T) {
	script := regexp.MustCompile(`(?m)^ExecReload=/bin/sh -c '(.*)'$`).FindStringSubmatch(read(t, unitFile))
	if script == nil {
		t.Fatal("ExecReload is not a shell command")
	}
	service := exec.CommandContext(t.Context(), need(t, "sleep"), "60")
	// A signal that this process handles has its default action in the child, even under nohup.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	if err := service.Start(); err != nil {
		t.Fatal(err)
	}
	reload := exec.Command(need(t, "sh"), "-c", strings.ReplaceAll(script[1], "$$", "$")) // as systemd unescapes it
	reload.Env = []string{"PATH=" + t.TempDir(), fmt.Sprint("MAINPID=", service.Process.Pid)}
	if out, err := reload.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	if err := service.Wait(); err == nil || !strings.Contains(err.Error(), "hangup") {
		t.Errorf("the service ended with %v, want SIGHUP", err)
	}
}

// A node that joins a running cluster starts without layout.json, and a node with certificates has no
// cluster.key. A failed condition would make systemd skip the start without an error.
func TestUnitStartsWithoutLayout(t *testing.T) {
	if condition := regexp.MustCompile(`(?m)^(Condition|Assert).*/var/lib/foci/.*`).FindString(read(t, unitFile)); condition != "" {
		t.Errorf("the unit has the line %s", condition)
	}
}
