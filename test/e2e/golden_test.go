package e2e

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// varying is what differs from run to run, and the word that stands for it in golden files.
var varying = []struct {
	text *regexp.Regexp
	word string
}{
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "ADDR"},
	{regexp.MustCompile(`token=\w+`), "token=TOKEN"},
	{regexp.MustCompile(`foci-\d+`), "CONTEXT"},
	{regexp.MustCompile(`\b[0-9a-f]{40}\b`), "SECRET"},
	{regexp.MustCompile(`\b[0-9a-f]{8}\b`), "ID"},
	{regexp.MustCompile(`\b(?:\d+h)?(?:\d+m)?[0-9.]+(?:s|ms|µs)\b`), "TIME"},
	{regexp.MustCompile(`\b[0-9.]+[KMGT]?i?B\b`), "SIZE"},
	{regexp.MustCompile(`\b\d+\b`), "N"},
	{regexp.MustCompile(`/\S+/cluster`), "DIR"},
	{regexp.MustCompile(` +`), " "},
	{regexp.MustCompile(`(?m)^n\w (state|recovery) .*\n`), ""}, // what nodes do by themselves
	// Requests are relayed while a link opens, or is slow.
	{regexp.MustCompile(`(?m)^NODE RELAYS .*\n(n\w .*\n)+`), ""},
}

// scriptGolden compares what a person sees.
func scriptGolden(ts *testscript.TestScript, args []string) {
	if len(args) < 3 || args[1] != "foci" {
		ts.Fatalf("want: golden FILE foci …")
	}
	width, err := strconv.Atoi(ts.Getenv("COLUMNS"))
	ts.Check(err)
	// Until pings are answered, and nodes have looked at each other, there are gaps.
	testwait.Until(scriptTest{ts: ts}, patience, args[0], func() error {
		ts.Check(ts.Exec(binary, args[2:]...))
		return compareGolden(ts, args[0], ts.ReadFile("stdout"), width)
	})
}

func compareGolden(ts *testscript.TestScript, file, got string, width int) error {
	for line := range strings.Lines(got) {
		if n := utf8.RuneCountInString(line) - 1; n > width {
			return fmt.Errorf("a line has %d characters, there is room for %d:\n%s", n, width, line)
		}
	}
	for _, v := range varying {
		got = v.text.ReplaceAllString(got, v.word)
	}
	if want := ts.ReadFile(file); got != want {
		return fmt.Errorf("%s has\n%s\nand now it is\n%s", file, want, got)
	}
	return nil
}

// scriptGoldenUp compares what foci up prints until it is ready, and ends it.
func scriptGoldenUp(ts *testscript.TestScript, args []string) {
	width, err := strconv.Atoi(ts.Getenv("COLUMNS"))
	ts.Check(err)
	port, err := freePorts(4)
	ts.Check(err)
	c := exec.Command(binary, "up", "--dir", "small", "--port", strconv.Itoa(port), "--s3", fmt.Sprintf("127.0.0.1:%d", port+3))
	c.Dir = ts.MkAbs(".")
	c.Env = append(os.Environ(), "COLUMNS="+ts.Getenv("COLUMNS"), "XDG_CONFIG_HOME="+ts.Getenv("XDG_CONFIG_HOME"))
	out, err := c.StdoutPipe()
	ts.Check(err)
	ts.Check(c.Start())
	var text strings.Builder
	for lines := bufio.NewScanner(out); lines.Scan(); {
		text.WriteString(lines.Text() + "\n")
		if lines.Text() == "ready" {
			_ = c.Process.Signal(os.Interrupt)
		}
	}
	_ = c.Wait() // it was interrupted
	ts.Check(os.RemoveAll(ts.MkAbs("small")))
	ts.Check(compareGolden(ts, only(ts, args), text.String(), width))
}
