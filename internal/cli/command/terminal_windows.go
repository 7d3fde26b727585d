package command

import (
	"os"

	"golang.org/x/sys/windows"
)

// terminalWidth returns the number of columns of a console, or 0 if f is not a console.
func terminalWidth(f *os.File) int {
	var info windows.ConsoleScreenBufferInfo
	if err := windows.GetConsoleScreenBufferInfo(windows.Handle(f.Fd()), &info); err != nil {
		return 0
	}
	return int(info.Window.Right-info.Window.Left) + 1
}

// disableEcho keeps a console from showing its input until restore is called.
func disableEcho(f *os.File) (restore func(), err error) {
	console := windows.Handle(f.Fd())
	var old uint32
	if err := windows.GetConsoleMode(console, &old); err != nil {
		return nil, err
	}
	restore = func() { _ = windows.SetConsoleMode(console, old) } // This fails only if the console is gone.
	return restore, windows.SetConsoleMode(console, old&^windows.ENABLE_ECHO_INPUT)
}
