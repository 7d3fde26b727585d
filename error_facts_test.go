package foci

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

func TestIsTemporary(t *testing.T) {
	noQuorum := func(kinds ...Kind) error {
		var replicas Replicas
		for _, k := range kinds {
			replicas = append(replicas, Replica{Err: Errorf(k, "failed")})
		}
		return &Error{Kind: NoQuorum, Err: replicas}
	}
	for err, want := range map[error]bool{
		noQuorum(): true, noQuorum(Corrupt, Unreachable): true, noQuorum(Corrupt, NotFound): false,
		Errorf(Busy, "busy"): true, Errorf(Denied, "denied"): false, Errorf(Corrupt, "corrupt"): false, nil: false,
		Errorf(Invalid, "bucket: %w", &Error{Kind: Invalid, RetryAfter: time.Second}): true, errors.New("other"): false,
	} {
		if IsTemporary(err) != want {
			t.Errorf("IsTemporary(%v) = %v", err, !want)
		}
	}
}

func TestWrappedErrorKeepsItsFieldAndCommand(t *testing.T) {
	cause := &Error{Kind: NotFound, Field: "policies", Msg: "no such policy", Fix: "list the policies", Command: "foci policy ls"}
	err := fmt.Errorf("user ann: %w", errors.Join(Errorf(Invalid, "%w", cause)))
	got := [...]string{err.Error(), WithoutCommand(err), FieldOf(err), CommandOf(err)}
	want := [...]string{
		"user ann: no such policy (list the policies with foci policy ls)", "user ann: no such policy (list the policies)",
		"policies", "foci policy ls",
	}
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
