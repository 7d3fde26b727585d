package objectcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/lock"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
)

func lockCommand(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	l := lockRunner{App: a}
	c := &cobra.Command{
		Use:   "lock NAME -- COMMAND…",
		Short: "Run a command while holding a distributed lock",
		Long: `Acquire the lock NAME (bucket/key), run COMMAND while holding it, and exit with COMMAND's status.
Waiters acquire the lock in order. COMMAND receives a fencing token in its environment, as
FOCI_FENCE=NAME:TOKEN.

If this process is killed or suspended, or cannot reach enough nodes, another process can take the
lock after --ttl. COMMAND is then terminated, but it may keep running briefly, for example on a
machine that wakes from sleep. Pass the token to --fence to make writes safe: once a newer holder
has written an object, the object rejects the older token.

  # Run a job on one machine at a time
  foci lock jobs/nightly -- ./report.sh
  # Exit with status 1 instead of waiting if the lock is held
  foci lock jobs/nightly --wait 0s -- ./report.sh
  # Protect a write with the fencing token
  foci lock jobs/nightly -- sh -c 'date | foci put --fence "$FOCI_FENCE" reports/last'`,
		Args: func(c *cobra.Command, args []string) error {
			if c.ArgsLenAtDash() != 1 || len(args) < 2 {
				return command.Usagef("want NAME -- COMMAND…; see %s --help", c.CommandPath())
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			name, err := command.ParseName(args[0])
			if err != nil {
				return err
			}
			l.waitForever = !c.Flags().Changed("wait")
			return guardedSession(c.Context(), a, &r, name, []transfer.Action{transfer.PutObject}, func(s *client.Session) error {
				if _, err := prepareBucket(c.Context(), s, name.Bucket); err != nil {
					return err
				}
				return l.run(c.Context(), s, name, args[1:])
			})
		},
	}
	r.Add(a, c)
	command.DurationVar(c.Flags(), &l.ttl, "ttl", 10*time.Second, "time without a heartbeat from this process after which another can take the lock, 1s to 1h")
	command.DurationVar(c.Flags(), &l.wait, "wait", 0, "maximum time to wait for the lock (default: no limit)")
	return c
}

// lockRunner holds the state of one foci lock command.
type lockRunner struct {
	*command.App
	ttl         time.Duration
	wait        time.Duration
	waitForever bool // waitForever reports whether to wait for the lock without a time limit.
}

const (
	unlockTimeout = 5 * time.Second // time allowed for unlocking; after that, the lock expires by its TTL
	killDelay     = 5 * time.Second // time between terminating and killing a command whose lock was lost
)

func (l *lockRunner) run(ctx context.Context, store *client.Session, name foci.Name, argv []string) error {
	path, err := exec.LookPath(argv[0])
	if err != nil {
		return command.Usagef("%w", err)
	}
	s, err := lock.NewSession(ctx, store, name.Bucket, l.ttl)
	if err != nil {
		return err
	}
	defer func() {
		end, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
		defer cancel()
		_ = s.Close(end) // If Close fails, the session expires after its TTL.
	}()
	held, err := l.acquire(ctx, s.Mutex(name.Key))
	if err != nil {
		return err
	}
	status := l.runChild(held, path, argv)
	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
	defer cancel()
	if err := held.Unlock(end); err != nil {
		l.Message("%v", err)
	}
	return status
}

func (l *lockRunner) acquire(ctx context.Context, m *lock.Mutex) (*lock.Held, error) {
	switch {
	case l.waitForever:
		return m.Lock(ctx)
	case l.wait <= 0:
		return m.TryLock(ctx)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, l.wait, errors.New("--wait expired"))
	defer cancel()
	return m.Lock(ctx)
}

// runChild runs the command and forwards signals to it. If the lock is lost, runChild terminates the
// command.
func (l *lockRunner) runChild(held *lock.Held, path string, argv []string) error {
	l.SetGrace(24 * 365 * time.Hour) // After a signal, foci waits indefinitely for the command to exit.
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, forwardedSignals...)
	defer signal.Stop(signals)
	cmd := &exec.Cmd{Path: path, Args: argv, Stdin: l.Stdin, Stdout: l.Stdout, Stderr: l.Stderr, SysProcAttr: endsWithParent()}
	cmd.Env = append(os.Environ(), "FOCI_FENCE="+held.Fence().String())
	ended, started := make(chan error, 1), make(chan error)
	var guarded guardedProcess
	go func() {
		runtime.LockOSThread() // Linux sends the parent-death signal when this thread exits, not the process.
		var err error
		guarded, err = startGuarded(cmd)
		started <- err
		if err == nil {
			ended <- cmd.Wait()
		}
	}()
	if err := <-started; err != nil {
		return command.Usagef("%w", err)
	}
	defer guarded.release()
	lost := held.Done()
	for {
		select {
		case s := <-signals:
			signal.Notify(signals, forwardedSignals...) // Register again, because package cli calls signal.Reset after the first signal.
			if s != os.Interrupt || !stdinIsTerminal() {
				_ = cmd.Process.Signal(s) // The process may have exited already.
			}
		case <-lost:
			l.Message("the lock is lost, so the command is being stopped: this process could not reach enough nodes for %v", l.ttl)
			lost = nil
			guarded.terminate()
			defer time.AfterFunc(killDelay, func() { _ = cmd.Process.Kill() }).Stop()
		case err := <-ended:
			var exit *exec.ExitError
			switch {
			case errors.As(err, &exit):
				return command.Exit(childStatus(exit))
			case err == nil && lost == nil:
				return command.ErrReported
			}
			return err
		}
	}
}

// startGuarded starts a command. If guardProcess fails, startGuarded kills the command, because the
// command could otherwise keep running after the lock is lost.
func startGuarded(cmd *exec.Cmd) (guardedProcess, error) {
	if err := cmd.Start(); err != nil {
		return guardedProcess{}, err
	}
	guarded, err := guardProcess(cmd.Process)
	if err != nil {
		_ = cmd.Process.Kill() // the process may have exited already
		_ = cmd.Wait()         // the error only reports the kill
		return guarded, fmt.Errorf("%s was stopped, because foci could not ensure that it stops when the lock is lost: %w", cmd.Path, err)
	}
	return guarded, nil
}

// stdinIsTerminal reports whether standard input looks like a terminal. A terminal sends Ctrl-C to
// the child as well, so foci must not forward it.
func stdinIsTerminal() bool {
	in, err := os.Stdin.Stat()
	null, none := os.Stat(os.DevNull)
	return err == nil && in.Mode()&os.ModeCharDevice != 0 && (none != nil || !os.SameFile(in, null))
}

func childStatus(e *exec.ExitError) int {
	if w, ok := e.Sys().(syscall.WaitStatus); ok && w.Signaled() {
		return command.StatusSignal + int(w.Signal())
	}
	return e.ExitCode()
}
