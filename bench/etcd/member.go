package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/node"
)

// member is a Foci node or an etcd member that runs in a separate process, so that it can be killed.
type member struct {
	Name, Dir string
	Etcd      *urls // nil for a Foci node, which reads its configuration from Dir

	cmd   *exec.Cmd
	stdin io.Closer // closing stdin stops the process
}

// memberEnv is the environment variable that passes a member to its process, as JSON.
const memberEnv = "FOCI_BENCH_MEMBER"

// beMember runs the member in memberEnv and then exits. It returns only if memberEnv is empty.
func beMember() {
	text := os.Getenv(memberEnv)
	if text == "" {
		return
	}
	if err := serveMember(text); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serveMember(text string) error {
	var m member
	if err := json.Unmarshal([]byte(text), &m); err != nil {
		return err
	}
	end, err := m.serve()
	if err != nil {
		return err
	}
	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin)
	return end()
}

func (m *member) serve() (end func() error, err error) {
	if m.Etcd != nil {
		e, err := m.Etcd.start(m.Name, m.Dir)
		return func() error { e.Close(); return nil }, err
	}
	n, err := node.New(node.Config{Cluster: "test", Dir: m.Dir, Name: m.Name, Role: foci.RoleData})
	if err != nil {
		return nil, err
	}
	return n.Close, nil
}

// start starts the member's process and waits until it is ready.
func (m *member) start() error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	m.cmd = exec.Command(self)
	m.cmd.Env, m.cmd.Stderr = append(os.Environ(), memberEnv+"="+string(text)), os.Stderr
	if m.stdin, err = m.cmd.StdinPipe(); err != nil {
		return err
	}
	out, err := m.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := m.cmd.Start(); err != nil {
		return err
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); err != nil || line != "ready\n" {
		return errors.Join(fmt.Errorf("%s did not start: %q, %w", m.Name, line, err), m.kill())
	}
	return nil
}

// kill sends SIGKILL to the member's process and waits for it to exit.
func (m *member) kill() error {
	if m.cmd == nil || m.cmd.Process == nil {
		return nil
	}
	err := m.cmd.Process.Kill()
	_ = m.cmd.Wait() // the error only reports the kill
	m.cmd = nil
	return err
}

// startAll starts the members concurrently, because etcd members wait for one another.
func startAll(all []*member) error {
	ended := make(chan error, len(all))
	for _, m := range all {
		go func() { ended <- m.start() }()
	}
	var errs []error
	for range all {
		errs = append(errs, <-ended)
	}
	return errors.Join(errs...)
}

func killAll(all []*member) error {
	var errs []error
	for _, m := range all {
		errs = append(errs, m.kill())
	}
	return errors.Join(errs...)
}
