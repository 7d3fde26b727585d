package fusecall

import "testing"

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
