package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// soon is how long a command may keep running after it is canceled, measured on the fake clock of synctest.
const soon = time.Second

// TestStuckCommandIsAbandoned: a command that waits for standard input, without
// looking at its context, ends soon after a signal.
func TestStuckCommandIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent, end := io.Pipe()
		defer end.Close()
		var stderr strings.Builder
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(errors.New("interrupt signal received"))
		code := testwait.Return(t, soon, "the command's end", func() int {
			return run(ctx, &app{stdin: silent, stdout: io.Discard, stderr: &stderr}, []string{"init", "--nodes", "-"})
		})
		if code != statusFailed || stderr.String() != "foci: the command was stopped: interrupt signal received\n" {
			t.Fatalf("status %d, %q", code, stderr.String())
		}
	})
}

// TestTimeoutBoundsTheInput: when it was given, --timeout ends the reading of
// input that does not come.
func TestTimeoutBoundsTheInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent, end := io.Pipe()
		defer end.Close()
		a := &app{stdin: silent, stdout: io.Discard, stderr: io.Discard}
		c := &cobra.Command{Use: "read", SilenceErrors: true, SilenceUsage: true, RunE: func(c *cobra.Command, _ []string) error {
			in, _, done, err := a.input(c.Context(), nil)
			if err != nil {
				return err
			}
			defer done()
			_, err = io.ReadAll(in)
			return err
		}}
		new(remoteFlags).add(a, c)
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

// interruptedStore gets a signal during each put.
type interruptedStore struct {
	transfer.Objects
	signal func()
}

// Put implements transfer.Objects.
func (s interruptedStore) Put(ctx context.Context, _ foci.Name, _ *os.File, _ int64, _ objmeta.Attributes) (int64, error) {
	s.signal()
	return 0, ctx.Err()
}

// TestInterruptedCopy: one message says what is left behind, not one for each file.
func TestInterruptedCopy(t *testing.T) {
	dir := t.TempDir()
	for i := range 40 {
		write(t, filepath.Join(dir, fmt.Sprint(i)), nil)
	}
	from, to, err := transfer.ParseSides(dir, "foci://docs/x")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	store := interruptedStore{signal: func() { cancel(signalCause(syscall.SIGINT)) }}
	var errs bytes.Buffer
	a := &app{stdout: io.Discard, stderr: &errs}
	err = a.copy(ctx, transfer.Options{Objects: store, From: from, To: to, Recursive: true, Parallel: 16}, false)
	if text := errs.String(); !errors.Is(err, errReported) || strings.Count(text, "\n") != 1 || !strings.Contains(text, "interrupt signal received: files in progress") {
		t.Errorf("%v, %q", err, text)
	}
}
