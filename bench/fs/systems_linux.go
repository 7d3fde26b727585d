package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/test/process"
)

var moosePrograms = []string{"mfsmaster", "mfschunkserver", "mfsmount", "mfssetgoal", "mfscheckfile"}

// writeBack is the name of Foci with the flag --write-back.
const writeBack = "foci-write-back"

var systems = []system{
	{name: "foci", title: "Foci", start: startFoci(false), mounter: mountFoci, hasObjects: true},
	{name: writeBack, title: "Foci with `--write-back`", start: startFoci(false), mounter: mountWriteBack},
	{name: "foci-tls", title: "Foci with TLS", start: startFoci(true), mounter: mountFoci},
	{name: "baseline", title: "earlier Foci", start: startBaseline, mounter: mountFoci},
	{name: "moosefs", title: "MooseFS", programs: moosePrograms, start: startMoose(0), mounter: mountMoose},
	{name: "moosefs-fsync", title: "MooseFS with fsync", programs: moosePrograms, start: startMoose(1), mounter: mountMoose},
	{name: "loopback", title: "limit", start: startLoopback, mounter: mountLoopback},
}

// startFoci returns a function that starts three nodes and creates the file system "bench".
func startFoci(tls bool) func(*server) error {
	return func(s *server) error {
		// XDG_CONFIG_HOME keeps these commands away from the user's CLI contexts. GOMAXPROCS lets each
		// node use all CPUs, like the servers of MooseFS; foci up would give it half of them.
		err := errors.Join(os.Setenv("XDG_CONFIG_HOME", s.path("config")), os.Setenv("GOMAXPROCS", strconv.Itoa(runtime.NumCPU())))
		for _, name := range []string{"FOCI_REMOTE", "FOCI_CONTEXT", "FOCI_CLUSTER", "FOCI_CREDENTIAL"} {
			err = errors.Join(err, os.Unsetenv(name))
		}
		if err != nil {
			return err
		}
		up, err := process.Up(s.foci, s.path("foci"), 1025, s.log, patience, "--s3", "", fmt.Sprint("--insecure=", !tls))
		if err != nil {
			return err
		}
		s.undo = append(s.undo, func() { _ = up.Stop(patience) }) // Stop kills the process after the timeout
		for _, node := range up.Nodes {
			s.servers = append(s.servers, node.PID)
		}
		_, err = output(s.command(s.foci, "fs", "create", "bench"))
		return err
	}
}

// startBaseline starts the binary that -baseline names. The mounts then use that binary too.
func startBaseline(s *server) error {
	s.foci = s.baseline
	return startFoci(false)(s)
}

func mountFoci(s *server, dir string) *exec.Cmd { return s.command(s.foci, "mount", "bench", dir) }

func mountWriteBack(s *server, dir string) *exec.Cmd {
	return s.command(s.foci, "mount", "--write-back", "bench", dir)
}

// MooseFS servers need addresses outside 127.0.0.0/8, so the loopback interface of the private
// network namespace also gets a network from the range that is reserved for benchmarks. The master
// has the first address, and the chunk servers have the following ones.
const (
	mooseNetwork = "198.18.0.1/24"
	mooseMaster  = "198.18.0.1"
)

// mooseCommon gives the servers the same priority as all other processes. Their default is -19.
const mooseCommon = `WORKING_USER = root
WORKING_GROUP = root
NICE_LEVEL = 0
DISABLE_OOM_KILLER = 0
DATA_PATH = %s
`

// startMoose returns a function that starts a master and three chunk servers. The master holds the
// only copy of the metadata. fsync is the value of the setting HDD_FSYNC_BEFORE_CLOSE.
func startMoose(fsync int) func(*server) error {
	return func(s *server) error {
		err := s.spawnMoose("mfsmaster", "master", map[string]string{
			"metadata.mfs": "MFSM NEW",
			"exports":      mooseNetwork + " / rw,alldirs,admin,maproot=0:0\n",
			"topology":     "",
		}, fmt.Sprintf("EXPORTS_FILENAME = %s\nTOPOLOGY_FILENAME = %s\n", s.path("master/exports"), s.path("master/topology")))
		if err != nil {
			return err
		}
		if err := s.eventually(func() error { return dial(mooseMaster + ":9421") }); err != nil {
			return err
		}
		for i := range nodes {
			name, disk := fmt.Sprint("chunks", i), s.path("disk%d", i)
			config := fmt.Sprintf("MASTER_HOST = %s\nBIND_HOST = 198.18.0.%d\nCSSERV_LISTEN_HOST = 198.18.0.%[2]d\n"+
				"HDD_CONF_FILENAME = %s\nHDD_FSYNC_BEFORE_CLOSE = %d\n", mooseMaster, i+2, s.path("%s/disks", name), fsync)
			if err := errors.Join(os.Mkdir(disk, 0o700), s.spawnMoose("mfschunkserver", name, map[string]string{"disks": disk + "\n"}, config)); err != nil {
				return err
			}
		}
		return s.awaitThreeCopies()
	}
}

// spawnMoose starts a MooseFS server in a new directory that holds the given files.
func (s *server) spawnMoose(program, name string, files map[string]string, config string) error {
	files["config"] = fmt.Sprintf(mooseCommon, s.path("%s", name)) + config
	err := os.Mkdir(s.path("%s", name), 0o700)
	for file, text := range files {
		err = errors.Join(err, os.WriteFile(s.path("%s/%s", name, file), []byte(text), 0o600))
	}
	if err != nil {
		return err
	}
	return s.spawn(program, "-f", "-c", s.path("%s/config", name), "start")
}

// awaitThreeCopies sets the number of copies, and waits until a new file really gets three.
func (s *server) awaitThreeCopies() error {
	m, err := s.mount("mnt")
	if err != nil {
		return err
	}
	if _, err := output(s.command("mfssetgoal", strconv.Itoa(nodes), m.Dir)); err != nil {
		return err
	}
	attempt := 0
	err = s.eventually(func() error {
		attempt++
		probe := s.path("mnt/probe%d", attempt)
		if err := writeFile(probe, []byte{1}, true); err != nil {
			return err
		}
		out, err := output(s.command("mfscheckfile", probe))
		if err == nil && !strings.Contains(out, "3 copies") {
			err = fmt.Errorf("a new file does not have three copies: %s", out)
		}
		return err
	})
	return errors.Join(err, m.Unmount(patience))
}

func dial(addr string) error {
	conn, err := net.DialTimeout("tcp", addr, patience)
	if err != nil {
		return err
	}
	return conn.Close()
}

func mountMoose(s *server, dir string) *exec.Cmd {
	return s.command("mfsmount", "-f", "-H", mooseMaster, "-o", "mfsnice=0,mfsallowoomkiller", dir)
}

func startLoopback(s *server) error { return os.Mkdir(s.path("backing"), 0o700) }

func mountLoopback(s *server, dir string) *exec.Cmd {
	return self(s.ctx, roleLoopback, dir, s.path("backing"))
}

// serveLoopback mirrors the directory backing at dir until dir is unmounted. Passthrough is off,
// so that reads and writes go through the server, as they must in a network file system.
func serveLoopback(dir, backing string) error {
	root, err := fs.NewLoopbackRoot(backing)
	if err != nil {
		return err
	}
	timeout := time.Second
	server, err := fs.Mount(dir, root, &fs.Options{
		AttrTimeout: &timeout, EntryTimeout: &timeout,
		MountOptions: fuse.MountOptions{Name: "loopback", DirectMount: true, DisabledCapabilities: fuse.CAP_PASSTHROUGH},
	})
	if err != nil {
		return err
	}
	server.Wait()
	return nil
}
