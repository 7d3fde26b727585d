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
