package fusecall

import (
	"fmt"
	"strings"
	"testing"
)

func TestDying(t *testing.T) {
	for _, c := range []struct {
		name   string
		status Status
		want   bool
	}{
		{"unknown thread", "", false},
		{"SIGKILL", "SigPnd:\t00000100\n", true},
		{"SIGQUIT", "TracerPid:\t0\nShdPnd:\t00000004\n", true},
		{"real-time signal", "ShdPnd:\t8000000000000000\n", true},
		{"SIGTERM after a handled SIGALRM", "ShdPnd:\t00006000\nSigCgt:\t00002000\n", true},
		{"handled SIGALRM", "ShdPnd:\t00002000\nSigCgt:\t00002000\n", false},
		{"blocked SIGINT", "ShdPnd:\t00000002\nSigBlk:\t00000002\n", false},
		{"ignored SIGINT", "ShdPnd:\t00000002\nSigIgn:\t00000002\n", false},
		{"job control, SIGURG and SIGWINCH", "SigPnd:\t087f0000\n", false},
		{"SIGINT in a debugger", "TracerPid:\t7\nShdPnd:\t00000002\n", false},
		{"SIGKILL in a debugger", "TracerPid:\t7\nSigPnd:\t00000100\n", true},
	} {
		if got := c.status.dying(); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func FuzzStatus(f *testing.F) {
	f.Add("Name:\tShdPnd: 100\nSigCgt:\tffff\nTracerPid:\t1\n")
	f.Fuzz(func(t *testing.T, rest string) {
		if Status("SigPnd:\t0\nShdPnd:\t0\n" + rest).dying() {
			t.Error("a thread without pending signals counts as dying")
		}
	})
}

func statWith(name string, flags, exitCode int) string {
	return fmt.Sprintf("7 (%s) D 1 1 1 0 -1 %d %s%d\n", name, flags, strings.Repeat("0 ", 42), exitCode)
}

func TestIsKilled(t *testing.T) {
	const exiting, signaled = 0x4, 0x400
	for stat, want := range map[string]bool{
		statWith("cp", exiting|signaled, 15): true, statWith("a) b", exiting|signaled, 0x86): true,
		statWith("cp", exiting, 1<<8): false, statWith("thread", exiting|signaled, 0): false,
		statWith("traced", 0, 5): false, "": false,
	} {
		if isKilled(stat) != want {
			t.Errorf("isKilled(%q) = %v", stat, !want)
		}
	}
}

func FuzzIsKilled(f *testing.F) {
	f.Add("cp) 4 9")
	f.Fuzz(func(t *testing.T, name string) {
		isKilled(name)
		if isKilled(statWith(name, 0, 0)) {
			t.Errorf("a running thread with the name %q counts as killed", name)
		}
	})
}
