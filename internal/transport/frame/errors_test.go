package frame

import (
	"fmt"
	"testing"

	"github.com/foci-store/foci"
)

func TestFieldAndCommandCrossTheWire(t *testing.T) {
	refusal := &foci.Error{Kind: foci.Invalid, Field: "erasure", Msg: "too few disks", Fix: "add a disk", Command: "foci backend add"}
	sent := EncodeError(fmt.Errorf("bucket a: %w", refusal))
	err := DecodeError(foci.NodeID{}, sent.Append(nil))
	got := [...]string{foci.FieldOf(err), foci.CommandOf(err), foci.WithoutCommand(err)}
	if want := [...]string{"erasure", "foci backend add", "bucket a: too few disks (add a disk)"}; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
