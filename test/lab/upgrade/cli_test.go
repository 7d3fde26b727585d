package upgrade

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
)

// cli is a loop of commands of the older binary.
type cli struct {
	binary  string
	remotes string
	done    atomic.Int64 // commands
	rounds  int          // whole ones

	stop   context.CancelFunc
	ended  sync.WaitGroup
	mu     sync.Mutex
	failed error // the first failure
}

// startCLI starts the loop. It ends with the test.
func startCLI(t *testing.T, binary string, remotes []string) *cli {
	ctx, cancel := context.WithCancel(t.Context())
	c := &cli{binary: binary, remotes: strings.Join(remotes, ","), stop: cancel}
	c.ended.Go(func() {
		for ; ctx.Err() == nil && c.failure() == nil; c.rounds++ {
			if err := c.round(c.rounds); err != nil {
				c.mu.Lock()
				c.failed = err
				c.mu.Unlock()
			}
		}
	})
	t.Cleanup(func() { cancel(); c.ended.Wait() })
	return c
}

func (c *cli) failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failed
}

// commandPause limits the rate of the commands.
const commandPause = 150 * time.Millisecond

// cliKeys is how many objects the rounds overwrite.
const cliKeys = 10

// round puts an object, appends to it and reads it back; now and then it is removed.
func (c *cli) round(i int) error {
	key := cliKey(i)
	if err := c.command(text(i), nil, "put", key); err != nil {
		return err
	}
	if err := c.command("more", nil, "append", key); err != nil {
		return err
	}
	if err := c.reads(i); err != nil {
		return err
	}
	if i%cliKeys == 0 {
		return c.command("", nil, "rm", key)
	}
	return c.command("", nil, "stat", key)
}

func cliKey(i int) string { return fmt.Sprintf("commands/object-%d", i%cliKeys) }

func text(i int) string { return strings.Repeat(fmt.Sprintf("round %d\n", i), 1+i*97%3000) }

func (c *cli) reads(i int) error {
	want := []byte(text(i) + "more")
	var got []byte
	if err := c.command("", &got, "get", cliKey(i)); err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("get %s: %d bytes, want those %d of round %d", cliKey(i), len(got), len(want), i)
	}
	return nil
}

func (c *cli) command(stdin string, stdout *[]byte, args ...string) error {
	cmd := exec.Command(c.binary, args...)
	cmd.Env = append(os.Environ(), "FOCI_REMOTE="+c.remotes)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.Output()
	if stdout != nil {
		*stdout = out
	}
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		err = fmt.Errorf("foci %v: %w: %s", args, err, exit.Stderr)
	}
	c.done.Add(1)
	time.Sleep(amount(commandPause, 0))
	return err
}

// progress waits until as many more commands were done.
func (c *cli) progress(t *testing.T, more int64) {
	t.Helper()
	want := c.done.Load() + more
	testwait.Until(t, patience, fmt.Sprintf("%d more commands of the older foci", more), func() error {
		must(t, c.failure())
		if missing := want - c.done.Load(); missing > 0 {
			return fmt.Errorf("%d are missing", missing)
		}
		return nil
	})
}

// check ends the loop and reads its objects.
func (c *cli) check(t *testing.T) {
	t.Helper()
	c.stop()
	c.ended.Wait()
	must(t, c.failure())
	var listed []byte
	must(t, c.command("", &listed, "ls", "commands"))
	for i := max(0, c.rounds-cliKeys); i < c.rounds; i++ {
		there := strings.Contains(string(listed), strings.TrimPrefix(cliKey(i), "commands/"))
		if want := i%cliKeys != 0; there != want {
			t.Errorf("%s is listed: %v, want %v\n%s", cliKey(i), there, want, listed)
		}
		if i%cliKeys != 0 {
			must(t, c.reads(i))
		}
	}
}
