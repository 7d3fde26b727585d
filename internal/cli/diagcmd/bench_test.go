package diagcmd

import (
	"testing"

	"github.com/foci-store/foci/internal/cli/command"
)

func TestValidLoad(t *testing.T) {
	if err := validLoad(1024, 1, 1); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{validLoad(2<<30, 1, 1), validLoad(1, 0, 1), validLoad(1, 1, 0), validLoad(1<<30, 1, 64)} {
		if command.ExitStatus(err) != command.StatusUsage {
			t.Errorf("accepted: %v", err)
		}
	}
}
