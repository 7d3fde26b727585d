package command

import (
	"bufio"
	"io"
	"os"
	"slices"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAskHiddenDoesNotEcho(t *testing.T) {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("this machine has no pseudo-terminals:", err)
	}
	defer keyboard.Close()
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err != nil || unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0) != nil {
		t.Fatal("cannot unlock the terminal:", err)
	}
	terminal, err := os.OpenFile("/dev/pts/"+strconv.Itoa(number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	answered := make(chan []string)
	go func() {
		answers, _ := (&App{Stdin: terminal, Stderr: terminal}).AskHidden(t.Context(), "Key")
		answered <- answers
	}()
	screen := bufio.NewReader(keyboard)
	prompt, _ := screen.ReadString(' ')
	_, _ = io.WriteString(keyboard, "hidden\n")
	answers := <-answered
	_, _ = io.WriteString(keyboard, "visible.")
	if rest, _ := screen.ReadString('.'); prompt+rest != "Key: \r\nvisible." || !slices.Equal(answers, []string{"hidden\n"}) {
		t.Errorf("the screen shows %q, and the answers are %q", prompt+rest, answers)
	}
}
