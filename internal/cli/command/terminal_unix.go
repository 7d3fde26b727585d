//go:build unix

package command

import (
	"os"

	"golang.org/x/sys/unix"
)

// terminalWidth returns the number of columns of a terminal, or 0 if f is not a terminal.
func terminalWidth(f *os.File) int {
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return 0
	}
	return int(size.Col)
}

// disableEcho keeps a terminal from showing its input until restore is called.
func disableEcho(f *os.File) (restore func(), err error) {
	fd := int(f.Fd())
	old, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return nil, err
	}
	hidden := *old
	hidden.Lflag &^= unix.ECHO
	restore = func() { _ = unix.IoctlSetTermios(fd, setTermios, old) } // This fails only if the terminal is gone.
	return restore, unix.IoctlSetTermios(fd, setTermios, &hidden)
}
