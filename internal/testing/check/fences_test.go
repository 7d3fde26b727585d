package check

import (
	"testing"

	"github.com/foci-store/foci"
)

func TestFences(t *testing.T) {
	op := func(time int64, token uint64, outcome Outcome) Op {
		return Op{Key: "k", Action: Put, Token: token, Outcome: outcome, Version: foci.Version{Time: time, Nonce: 1}}
	}
	good := []Op{op(3, 2, Acknowledged), op(1, 1, Acknowledged), op(4, 2, Acknowledged), op(5, 1, Failed), op(6, 1, Unknown), op(7, 0, Acknowledged)}
	if err := Fences(good); err != nil {
		t.Error(err)
	}
	if err := Fences(append(good, op(8, 1, Acknowledged))); err == nil {
		t.Error("a smaller token after a greater one was not noticed")
	}
}
