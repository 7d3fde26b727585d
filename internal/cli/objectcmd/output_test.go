package objectcmd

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
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
)

// TestKeysAreEscaped checks that a key cannot send control characters to the terminal.
func TestKeysAreEscaped(t *testing.T) {
	const hostile = "a\x1b]0;title\x07\x1b[31m\u009b2J\u202eb\rc\x7f\x00\xff"
	unescaped := func(r rune) bool { return r != '\n' && (command.Unprintable(r) || r == '\uFFFD') }
	for name, write := range map[string]func(*command.App) error{
		"key":    func(a *command.App) error { return printItem(a, client.Item{Key: hostile}) },
		"folder": func(a *command.App) error { return printItem(a, client.Item{Key: hostile, Prefix: true}) },
		"object": func(a *command.App) error {
			return printInfo(a, foci.Name{Bucket: "bkt", Key: hostile}, client.Info{})
		},
		"history": func(a *command.App) error { return printHistory(a, historyLine{Op: hostile}) },
	} {
		var out bytes.Buffer
		err := write(&command.App{Stdout: &out, Stderr: &out})
		if text := out.String(); err != nil || strings.ContainsFunc(text, unescaped) || !strings.Contains(text, `]0;title`) {
			t.Errorf("%s: %q, %v", name, text, err)
		}
	}
}

// interruptedStore gets a signal during each put.
type interruptedStore struct {
	transfer.Objects
	signal func()
}

// Check implements transfer.Objects.
func (interruptedStore) Check(context.Context, foci.Name, ...transfer.Action) error { return nil }

// Put implements transfer.Objects.
func (s interruptedStore) Put(ctx context.Context, _ foci.Name, _ *os.File, _ int64, _ objmeta.Attributes) (int64, error) {
	s.signal()
	return 0, ctx.Err()
}

// TestInterruptedCopy: one message says what is left behind, not one for each file.
func TestInterruptedCopy(t *testing.T) {
	dir := t.TempDir()
	for i := range 40 {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	from, to, err := transfer.ParseSides(dir, "foci://docs/x")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	store := interruptedStore{signal: func() { cancel(command.SignalCause(syscall.SIGINT)) }}
	var errs bytes.Buffer
	a := &command.App{Stdout: io.Discard, Stderr: &errs}
	err = runCopy(ctx, a, transfer.Options{Objects: store, From: from, To: to, Recursive: true, Parallel: 16}, false)
	if text := errs.String(); !errors.Is(err, command.ErrReported) || strings.Count(text, "\n") != 1 || !strings.Contains(text, "interrupt signal received: files in progress") {
		t.Errorf("%v, %q", err, text)
	}
}

// TestCopyUnderWay: a user who waits for one large file sees how long that takes.
func TestCopyUnderWay(t *testing.T) {
	for _, c := range []struct {
		moved, size int64
		want        string
	}{
		{0, 100 << 20, "0B, 0B/s"},
		{25 << 20, 100 << 20, "25MiB of 100MiB, 5MiB/s, 15s left"},
		{25 << 20, 0, "25MiB, 5MiB/s"},
	} {
		if got := formatProgress(c.moved, c.size, 5*time.Second); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
