package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foci-store/foci/test/process"
)

const (
	nodes    = 3
	patience = time.Minute // timeout of each startup and shutdown step
)

// system is a file system that can be mounted several times.
type system struct {
	name, title string
	programs    []string // must be in PATH
	// start starts the storage servers and creates an empty file system.
	start func(*server) error
	// mounter returns the command that mounts the file system and stays in the foreground.
	mounter func(s *server, dir string) *exec.Cmd
	// hasObjects reports whether foci put and foci get work against the system.
	hasObjects bool
}

// server is a running system.
type server struct {
	system
	options
	ctx     context.Context
	home    string // directory for the data, the mount points and the log
	log     *os.File
	mounted *process.Mounted
	done    map[string]float64 // figures of the workloads that have run
	cpu     map[string]cpuTime // CPU time per operation of the workloads that measure it
	servers []int              // process IDs of the storage servers
	undo    []func()
}

// measure starts the system in a new directory, runs the workloads and adds their figures to r.
func (y system) measure(ctx context.Context, o options, rows []workload, r results) (err error) {
	s := &server{system: y, options: o, ctx: ctx, done: map[string]float64{}, cpu: map[string]cpuTime{}}
	defer func() {
		if err != nil {
			log, _ := os.ReadFile(s.path("log")) // the log may not exist
			err = fmt.Errorf("%s: %w\n%s", y.title, err, log[max(0, len(log)-2000):])
		}
		for _, undo := range slices.Backward(s.undo) {
			undo()
		}
	}()
	if err := s.open(); err != nil {
		return err
	}
	record := func(w workload, column system, figure float64) {
		fmt.Fprintf(os.Stderr, "%s: %s: %.2f\n", column.title, w.title, figure)
		r.add(w.name, column.name, figure)
	}
	for _, w := range rows {
		if w.onlyFoci && !y.hasObjects {
			continue
		}
		if w.bulk && strings.HasPrefix(y.name, "foci") {
			s.mounter = mountWriteBack
			if err := s.remount(); err != nil {
				return err
			}
		}
		figure, err := s.once(w.name, w.run)
		if err != nil {
			return err
		}
		record(w, y, figure)
		if t, ok := s.cpu[w.name]; ok {
			r.addCPU(w.name, y.name, t)
		}
		if w.onObjects != nil && y.hasObjects {
			if figure, err = s.once(w.name+" object", w.onObjects); err != nil {
				return err
			}
			record(w, objects, figure)
		}
	}
	return s.mounted.Unmount(patience)
}

func (s *server) open() (err error) {
	if s.home, err = os.MkdirTemp(s.dir, "data-"); err != nil {
		return err
	}
	s.undo = append(s.undo, func() { _ = os.RemoveAll(s.home) })
	if s.log, err = os.OpenFile(s.path("log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
		return err
	}
	s.undo = append(s.undo, func() { _ = s.log.Close() })
	if err := s.start(s); err != nil {
		return err
	}
	s.mounted, err = s.mount("mnt")
	return err
}

// once runs a workload unless it has run before, and returns its result. A workload that needs the files of another
// workload also calls this method. After a run, the method flushes the mount and the local disk, so that the next
// workload does not pay for this one.
func (s *server) once(name string, run func(*server) (float64, error)) (float64, error) {
	if figure, ok := s.done[name]; ok {
		return figure, nil
	}
	figure, err := run(s)
	if err == nil {
		err = errors.Join(writeFile(s.path("mnt/flush"), []byte{1}, true), unix.Syncfs(int(s.log.Fd())))
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w", name, err)
	}
	s.done[name] = figure
	return figure, nil
}

// mount mounts the file system at a subdirectory of the server's directory.
func (s *server) mount(name string) (*process.Mounted, error) {
	if err := os.MkdirAll(s.path("%s", name), 0o700); err != nil {
		return nil, err
	}
	cmd := s.mounter(s, s.path("%s", name))
	cmd.Stdout, cmd.Stderr = s.log, s.log
	m, err := process.Mount(cmd, s.path("%s", name), patience)
	if err == nil {
		s.undo = append(s.undo, m.Kill)
	}
	return m, err
}

// remount empties the caches of the mount. The caches of the storage servers stay warm.
func (s *server) remount() (err error) {
	if err := s.mounted.Unmount(patience); err != nil {
		return err
	}
	s.mounted, err = s.mount("mnt")
	return err
}

// path returns the path of a file in the server's directory.
func (s *server) path(format string, a ...any) string {
	return filepath.Join(s.home, fmt.Sprintf(format, a...))
}

// command returns a command that is killed when the benchmark is interrupted.
func (s *server) command(program string, args ...string) *exec.Cmd {
	return exec.CommandContext(s.ctx, program, args...)
}

// spawn starts a process that runs until the server is stopped.
func (s *server) spawn(program string, args ...string) error {
	cmd := s.command(program, args...)
	cmd.Stdout, cmd.Stderr = s.log, s.log
	if err := cmd.Start(); err != nil {
		return err
	}
	s.servers = append(s.servers, cmd.Process.Pid)
	s.undo = append(s.undo, func() {
		_ = cmd.Process.Kill() // the process may have exited already
		_ = cmd.Wait()
	})
	return nil
}

// eventually retries a startup step until it succeeds or patience has passed. Polling is necessary
// because the processes do not signal readiness.
func (s *server) eventually(try func() error) error {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if err := try(); err == nil || time.Since(began) > patience || s.ctx.Err() != nil {
			return err
		}
	}
}
