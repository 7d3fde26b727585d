package command

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// soon is how long a command may keep running after it is canceled, measured on the fake clock of synctest.
const soon = time.Second

// TestTimeoutBoundsTheInput: when it was given, --timeout ends the reading of
// input that does not come.
func TestTimeoutBoundsTheInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent, end := io.Pipe()
		defer end.Close()
		a := &App{Stdin: silent, Stdout: io.Discard, Stderr: io.Discard}
		c := &cobra.Command{Use: "read", SilenceErrors: true, SilenceUsage: true, RunE: func(c *cobra.Command, _ []string) error {
			in, _, done, err := a.Input(c.Context(), nil)
			if err != nil {
				return err
			}
			defer done()
			_, err = io.ReadAll(in)
			return err
		}}
		new(Remote).Add(a, c)
		c.SetArgs([]string{"--timeout", "20ms"})
		err := testwait.Return(t, soon, "the command's end", func() error { return c.ExecuteContext(t.Context()) })
		if !errors.Is(err, foci.Canceled) || !errors.Is(err, errTimeout) {
			t.Fatal(err)
		}
	})
}

// TestInputOfAPipe: what a pipe gives comes whole and in order, however it is cut.
func TestInputOfAPipe(t *testing.T) {
	r, w := io.Pipe()
	want := strings.Repeat("0123456789", 100_000)
	go func() {
		for i := 0; i < len(want); i += 77_777 {
			_, _ = io.WriteString(w, want[i:min(i+77_777, len(want))])
		}
		w.CloseWithError(io.ErrNoProgress)
	}()
	got, err := io.ReadAll(newInterruptible(t.Context(), r))
	if !errors.Is(err, io.ErrNoProgress) || string(got) != want {
		t.Fatalf("%d bytes of %d: %v", len(got), len(want), err)
	}
}
