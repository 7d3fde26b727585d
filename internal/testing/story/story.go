// Package story runs stories, which are golden-file tests for state machines. In a story, an
// unindented line is an event, and the indented lines below it are exactly the effects that
// the event must have. Empty lines and lines that begin with # are ignored.
//
// To rewrite the stories with the actual effects, run the tests with -update and review the
// diff:
//
//	go test ./internal/core/operation -run Stories -update
package story

import (
	"flag"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
)

var update = flag.Bool("update", false, "rewrite the story files with the actual effects")

// Dir is the directory that holds a package's stories.
const Dir = "testdata/stories"

// Run runs each story of the package as a subtest. For each story, begin creates a state
// machine and returns an event function. That function takes the words of an event and returns
// one line per effect.
func Run(t *testing.T, begin func(*Story) (event func(words []string) []string)) {
	files, err := filepath.Glob(filepath.Join(Dir, "*.txt"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no stories in %s: %v", Dir, err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := play(string(text), begin(&Story{T: t}))
			switch {
			case got == string(text):
			case *update:
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			default:
				t.Errorf("%s does not match the actual effects; run with -update to accept this output:\n%s", file, got)
			}
		})
	}
}

// play runs the story's events and returns its text with the actual effects.
func play(text string, event func([]string) []string) string {
	var out strings.Builder
	for line := range strings.Lines(text) {
		if line[0] == ' ' || line[0] == '\t' {
			continue // an expected effect; Run compares the complete text
		}
		out.WriteString(line)
		if words := strings.Fields(line); len(words) > 0 && line[0] != '#' {
			for _, effect := range event(words) {
				out.WriteString("    " + effect + "\n")
			}
		}
	}
	return out.String()
}

// Story is the state of a running story. Its methods parse the words of events and fail the
// test on invalid input.
type Story struct {
	T   *testing.T
	Now time.Duration // time of the current event
}

// At parses an event's time and advances Now. Time must not go backward.
func (s *Story) At(word string) time.Duration {
	s.T.Helper()
	now := s.Duration(word)
	if now < s.Now {
		s.T.Fatalf("event time %s is before the current time %v", word, s.Now)
	}
	s.Now = now
	return now
}

// AtWake is like At for a state machine with timers. The word "due" stands for the time of the
// next tick. AtWake fails the test if an event skips a tick that was due.
func (s *Story) AtWake(word string, nextWake func() (time.Duration, bool)) time.Duration {
	s.T.Helper()
	due, ok := nextWake()
	if word == "due" {
		if !ok {
			s.T.Fatal("due: no tick is due")
		}
		word = due.String()
	}
	now := s.At(word)
	if ok && due < now {
		s.T.Fatalf("the event at %s skips a tick that was due at %v", word, due)
	}
	return now
}

// Wake formats the time at which a state machine needs its next tick.
func Wake(due time.Duration, ok bool) string {
	if !ok {
		return "never"
	}
	return "at " + due.String()
}

// Duration parses a duration, such as 1.5s.
func (s *Story) Duration(text string) time.Duration {
	s.T.Helper()
	d, err := time.ParseDuration(text)
	if err != nil {
		s.T.Fatal(err)
	}
	return d
}

// Number parses a number, such as 7 or #7.
func (s *Story) Number(text string) int {
	s.T.Helper()
	n, err := strconv.Atoi(strings.TrimPrefix(text, "#"))
	if err != nil {
		s.T.Fatal(err)
	}
	return n
}

// Kind parses an error kind, written with dashes for spaces, such as no-quorum.
func (s *Story) Kind(name string) foci.Kind {
	s.T.Helper()
	for k := range foci.NumKinds {
		if strings.ReplaceAll(k.String(), " ", "-") == name {
			return k
		}
	}
	s.T.Fatalf("%q: no such error kind", name)
	return 0
}

// Class parses a traffic class, such as reg.
func (s *Story) Class(name string) (c foci.Class) {
	s.T.Helper()
	if err := c.UnmarshalText([]byte(name)); err != nil {
		s.T.Fatal(err)
	}
	return c
}

// Options parses words of the form name=value. A word without = gets an empty value.
func Options(words []string) map[string]string {
	all := make(map[string]string, len(words))
	for _, w := range words {
		name, value, _ := strings.Cut(w, "=")
		all[name] = value
	}
	return all
}
