package command

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

// tried is an error that knows its attempts.
type tried struct{}

func (tried) Error() string  { return "it did not answer" }
func (tried) Detail() string { return "attempt 1 after 0s by table 7" }

// TestVerboseShowsEveryAttempt: the short error has one line for each replica.
func TestVerboseShowsEveryAttempt(t *testing.T) {
	err := &foci.Error{Kind: foci.NoQuorum, Op: "put", Err: foci.Replicas{{Group: 1}, {Group: 2, Err: tried{}}}}
	for verbose, want := range map[bool]string{
		false: "",
		true:  "\n  attempts at group 2: attempt 1 after 0s by table 7\n",
	} {
		var out bytes.Buffer
		a := &App{Stderr: &out, Verbose: verbose}
		a.PrintError(err, StatusFailed)
		if got := out.String(); !strings.HasSuffix(got, want) || strings.Contains(got, "attempt") != verbose {
			t.Errorf("verbose %v: %q", verbose, got)
		}
	}
}

func TestStatus(t *testing.T) {
	unknown := &foci.Error{Kind: foci.OutcomeUnknown, Err: foci.Errorf(foci.NotFound, "inside")}
	for _, c := range []struct {
		err  error
		want int
	}{
		{nil, StatusDone},
		{errors.New("x"), StatusFailed},
		{foci.Errorf(foci.Busy, "x"), StatusFailed},
		{Usagef("x"), StatusUsage},
		{fmt.Errorf("get: %w", foci.Errorf(foci.NotFound, "x")), StatusNotFound},
		{unknown, statusUnknown},
	} {
		if got := ExitStatus(c.err); got != c.want {
			t.Errorf("%v: status %d, want %d", c.err, got, c.want)
		}
	}
}

// TestJSONFailures: with --json the error is one object on standard error, with
// each replica.
func TestJSONFailures(t *testing.T) {
	var stderr bytes.Buffer
	a := &App{Stderr: &stderr, JSON: true}
	a.PrintError(foci.Errorf(foci.NoQuorum, "get: %w", &foci.Error{Kind: foci.NoQuorum, Msg: "1 of 2 groups answered", Err: foci.Replicas{
		{Group: 1, Node: foci.NodeID{1}, Name: "n1"}, {Group: 2, Err: foci.Errorf(foci.Unreachable, "no\x1b channel")},
	}}), StatusFailed)
	var f struct {
		Error, Kind string
		Status      int
		Replicas    []struct {
			Group       int
			Name, Kind  string
			Error, Node string
		}
	}
	err := json.Unmarshal(stderr.Bytes(), &f)
	if err != nil || f.Kind != "no quorum" || f.Status != StatusFailed || len(f.Replicas) != 2 || !strings.Contains(f.Error, "1 of 2") {
		t.Fatalf("%v: %s", err, stderr.String())
	}
	if r := f.Replicas; r[0].Name != "n1" || r[0].Kind != "" || r[1].Kind != "unreachable" || r[1].Error != "no\x1b channel" || strings.Contains(stderr.String(), "\x1b") {
		t.Fatalf("%s", stderr.String())
	}
}
