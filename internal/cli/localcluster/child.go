package localcluster

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/foci-store/foci"
)

// child is one node's process.
type child struct {
	node     Node
	cmd      *exec.Cmd
	stdin    io.Closer // EOF stops the child, even if the parent is killed
	ready    chan struct{}
	s3, s3CA string // values for Node.S3 and Node.S3CA; valid once ready is closed
	ended    chan struct{}
	err      error // exit status; valid once ended is closed
}

// spawn starts a node with the process that the command function returns. It passes each line of the process's standard
// error to onLine.
func spawn(n Node, command func(Node) *exec.Cmd, onLine func(Node, string)) (*child, error) {
	cmd := command(n)
	// Only foci up receives Ctrl-C. It then stops its children in order.
	cmd.SysProcAttr = ownProcessGroup()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	stderr, err := cmd.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, &foci.Error{Kind: foci.Internal, Op: "start", Where: n.Name, Err: err, Msg: "the process cannot be started"}
	}
	c := &child{node: n, cmd: cmd, stdin: stdin, ready: make(chan struct{}), ended: make(chan struct{})}
	c.node.PID = cmd.Process.Pid
	var readers sync.WaitGroup
	readers.Go(func() { c.readStdout(stdout) })
	readers.Go(func() { eachLine(stderr, func(line string) { onLine(c.node, line) }) })
	go func() {
		readers.Wait() // Wait closes the pipes, so finish reading them first
		c.err = cmd.Wait()
		close(c.ended)
	}()
	return c, nil
}

func (c *child) readStdout(r io.Reader) {
	lines := bufio.NewScanner(r)
	ready := false
	for lines.Scan() {
		var e struct {
			Event, S3 string
			S3CA      string `json:"s3_ca"`
		}
		if !ready && json.Unmarshal(lines.Bytes(), &e) == nil && e.Event == "ready" {
			ready = true
			c.s3, c.s3CA = e.S3, e.S3CA
			close(c.ready)
		}
	}
	if lines.Err() != nil {
		_, _ = io.Copy(io.Discard, r) // keep reading after an overlong line, so that the child never blocks
	}
}

// eachLine calls do for each line, and splits a line that is too long.
func eachLine(r io.Reader, do func(string)) {
	in := bufio.NewReaderSize(r, 64<<10)
	for {
		line, err := in.ReadSlice('\n')
		if len(line) > 0 {
			do(strings.TrimSuffix(string(line), "\n"))
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return
		}
	}
}

// awaitReady waits until the node is serving, or returns the reason why the node did not start.
func (c *child) awaitReady(ctx context.Context) error {
	select {
	case <-c.ready:
		return nil
	case <-c.ended:
		return &foci.Error{Kind: foci.Internal, Op: "up", Where: c.node.Name, Msg: "the node exited before it was ready: " + Reason(c.err)}
	case <-ctx.Done():
		return &foci.Error{Kind: foci.Internal, Op: "up", Where: c.node.Name, Msg: "the node was not ready in time", Err: context.Cause(ctx)}
	}
}

// Reason describes how a process ended, given the error from [exec.Cmd.Wait].
func Reason(err error) string {
	if err == nil {
		return "exit status 0"
	}
	return err.Error()
}

// stopGrace is how long a child may take to stop before it is killed.
const stopGrace = 15 * time.Second

// stop asks the process to exit and waits for it.
func (c *child) stop() {
	_ = c.stdin.Close()
	_ = c.cmd.Process.Signal(syscall.SIGTERM)
	grace := time.NewTimer(stopGrace)
	defer grace.Stop()
	select {
	case <-c.ended:
	case <-grace.C:
		_ = c.cmd.Process.Signal(os.Kill)
		<-c.ended
	}
}
