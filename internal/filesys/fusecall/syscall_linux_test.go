package fusecall

import (
	"fmt"
	"testing"
)

var syscallLines = map[string]Syscall{
	"20 0x3 0x7f00 0x12c 0x0 0x0 0x0 0x7ffc 0x4010\n": {1, 20, [6]uint64{3, 0x7f00, 300}},
	"20 0x3 0x7f00 0x12c 0x0 0x0 0x0 0x0 0x0\n":       {},
	"-1 0x7ffc 0x4010\n":                              {},
	"running\n":                                       {},
}

func TestParseSyscall(t *testing.T) {
	for text, want := range syscallLines {
		if got := parseSyscall(1, text); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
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
		if again := parseSyscall(0, printed+" 0x1 0x1"); again != s {
			t.Errorf("%q gives %v, but %q gives %v", text, s, printed, again)
		}
	})
}
