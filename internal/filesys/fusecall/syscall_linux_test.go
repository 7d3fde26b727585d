package fusecall

import (
	"fmt"
	"strconv"
	"testing"
)

var syscallLines = map[string]Syscall{
	"20 0x3 0x7f00 0x12c 0x0 0x0 0x0 0x7ffc00000000 0x4010\n": {1, 20, [6]uint64{3, 0x7f00, 300}},
	"20 0x3 0x7f00 0x12c 0x0 0x0 0x0 0x0 0x0\n":               {},
	"-1 0x7ffc 0x4010\n": {},
	"running\n":          {},
}

func TestParseSyscall(t *testing.T) {
	for text, want := range syscallLines {
		if got := parseSyscall(1, text); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

func TestOpenOf32BitProgramIsNotAStat(t *testing.T) {
	if strconv.IntSize != 64 {
		t.Skip("the test needs a 64-bit system")
	}
	if got := parseSyscall(1, "5 0x804a000 0x241 0x1b6 0x0 0x0 0x0 0xffd0c2a0 0xf7f00549\n"); got != (Syscall{}) {
		t.Errorf("got %v, want an unknown call", got)
	}
}

func FuzzParseSyscall(f *testing.F) {
	for text := range syscallLines {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s := parseSyscall(0, text)
		printed := fmt.Sprint(s.number)
		for _, arg := range s.args {
			printed += fmt.Sprintf(" %#x", arg)
		}
		if again := parseSyscall(0, printed+" 0x7ffc00000000 0x1"); again != s {
			t.Errorf("%q gives %v, but %q gives %v", text, s, printed, again)
		}
	})
}
