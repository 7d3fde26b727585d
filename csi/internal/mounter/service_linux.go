package mounter

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/csi/internal/serial"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cli/mounting"
)

// Service runs mount processes.
type Service struct {
	program     string
	credentials credentialDir
	runner      serial.Runner

	mu        sync.Mutex          // guards the fields below
	processes map[string]*process // processes holds the running processes by mount point.
	stopping  bool
}

// NewService returns a service that runs the foci program, and keeps the mounts' credentials in stateDir.
func NewService(program, stateDir string) (*Service, error) {
	dir := filepath.Join(stateDir, "credentials")
	return &Service{program: program, credentials: credentialDir(dir), processes: map[string]*process{}}, os.MkdirAll(dir, 0o700)
}

// Serve handles requests until ctx ends. It then stops all mounts, and returns when they have stored their changes.
// The caller must ensure that only root can connect to the listener.
func (s *Service) Serve(ctx context.Context, l net.Listener) error {
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	go s.keepSweeping(ctx)
	for {
		switch conn, err := l.Accept(); {
		case errors.Is(err, net.ErrClosed):
			return s.stopAll()
		case err != nil:
			slog.Warn("cannot accept a connection", "err", err.Error())
			time.Sleep(time.Second) // The process is short of file descriptors. Exiting would end its mounts, so wait.
		default:
			go s.handle(ctx, conn)
		}
	}
}

func (s *Service) handle(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	q, err := readRequest(conn)
	if err == nil {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			defer cancel()
			for buffer := make([]byte, 16); ; { // Wait for the driver to hang up. It sends nothing more than the request's newline.
				if _, err := conn.Read(buffer); err != nil {
					return
				}
			}
		}()
		err = s.runner.Do(ctx, q.Dir, func(ctx context.Context) error {
			if q.Mount == nil {
				return s.unmount(ctx, q.Dir)
			}
			return s.mount(q.Dir, q.Mount)
		})
	}
	var r response
	if err != nil {
		r = response{Error: err.Error(), Kind: uint8(foci.KindOf(err))}
	}
	_ = json.NewEncoder(conn).Encode(r) // A driver that has hung up repeats its request.
}

func (s *Service) processAt(dir string) *process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.processes[dir]
}

func (s *Service) running() []*process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.processes))
}

// removeRemains removes the mount of a process that has died. The kubelet cannot stage a volume at a dead mount,
// because it fails to create the directory before it calls the driver.
func (s *Service) removeRemains(dir string) {
	err := s.runner.Do(context.Background(), dir, func(context.Context) error { return RemoveIfDead(dir) })
	if err != nil {
		slog.Warn("cannot remove a dead mount", "err", err.Error())
	}
}

func (s *Service) mount(dir string, m *Mount) error {
	table, err := ReadTable()
	if err != nil {
		return err
	}
	old, mounted := s.processAt(dir), table.At(dir)
	switch {
	case mounted == nil:
	case mounted.FSType != FSType || mounted.Source != m.Source:
		return &foci.Error{Kind: foci.Conflict, Where: dir, Msg: foci.Clip(mounted.Source) + " is already mounted here", Fix: "unmount it, or use another directory"}
	case IsDead(Probe(dir)):
		if err := RemoveIfDead(dir); err != nil {
			return err
		}
	case old == nil || !slices.Equal(old.flags, m.Flags):
		return &foci.Error{Kind: foci.Conflict, Where: dir, Msg: "the volume is already mounted with other options, or by another service", Fix: "stop its pods on this node first"}
	default:
		return nil
	}
	if old != nil { // The process is exiting, or another program has removed its mount point while pods still use the mount.
		if mounted == nil && !old.endsWithin(startTimeout) {
			return &foci.Error{Kind: foci.Busy, Where: dir, Msg: "the previous mount is still in use", Fix: "stop its pods on this node first"}
		}
		_ = old.stop() // The process has logged its failure.
	}
	return s.start(dir, m)
}

func (s *Service) unmount(ctx context.Context, dir string) error {
	table, err := ReadTable()
	if err != nil {
		return err
	}
	p := s.processAt(dir)
	if table.At(dir) != nil {
		note, err := mounting.Unmount(ctx, dir, mounting.UnmountOptions{})
		if err != nil {
			return err
		}
		if note != "" {
			slog.Warn(note, "dir", dir)
		} else if p != nil { // The process has confirmed that its changes are stored, and is exiting.
			<-p.ended
			return nil
		}
	}
	if p == nil {
		return nil
	}
	return p.stop() // A copy of the mount in another mount namespace would keep the process running.
}

// stopAll stops all mounts at once, and prevents new ones.
func (s *Service) stopAll() error {
	s.mu.Lock()
	s.stopping = true
	s.mu.Unlock()
	all := s.running()
	failures := make([]error, len(all))
	var stopped sync.WaitGroup
	for i, p := range all {
		stopped.Go(func() { failures[i] = p.stop() })
	}
	stopped.Wait()
	return errors.Join(failures...)
}

func (s *Service) keepSweeping(ctx context.Context) {
	for {
		if !wait.For(ctx, sweepInterval) {
			return
		}
		var used []string
		for _, p := range s.running() {
			used = append(used, p.credential)
		}
		if err := s.credentials.sweep(used, time.Now()); err != nil {
			slog.Warn("cannot remove unused credentials", "err", err.Error())
		}
	}
}
