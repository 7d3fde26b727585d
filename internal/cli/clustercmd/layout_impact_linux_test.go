package clustercmd_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/internal/cli"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestTerminalIsAskedAboutCrowding(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
		if err != nil {
			t.Skip("this machine has no pseudo-terminals:", err)
		}
		defer keyboard.Close()
		c := newFaultyCluster(t)
		c.check(unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
		number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
		c.check(err)
		terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
		c.check(err)
		defer terminal.Close()
		_, err = io.WriteString(keyboard, "n\n")
		c.check(err)

		a := clitest.App(t, io.Discard, terminal)
		a.Stdin = terminal
		status := cli.Run(t.Context(), a, []string{"backend", "add", "n1", "--group", "2", "--dir", t.TempDir(), "-R", c.Addrs[0]})
		_, err = io.WriteString(terminal, "~") // The mark ends the output, even if the command has printed nothing.
		c.check(err)
		screen, err := bufio.NewReader(keyboard).ReadString('~')
		c.check(err)
		if status == command.StatusDone || !strings.Contains(screen, "lowers the redundancy") || !strings.Contains(screen, "Continue?") {
			t.Errorf("got status %d, and the screen shows %q", status, screen)
		}
	})
}
