package explorer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/server"
	"github.com/foci-store/foci/internal/server/container"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/memnet"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

const (
	systemDiskSize = 20 << 30
	// startWait is how long the operator watches a start. The server then continues to start by itself.
	startWait = 20 * time.Second
	// stopWait is how long a stop may take before the process is killed, as with systemd.
	stopWait = 90 * time.Second
)

// machine runs foci serve with a list of disks. Only the goroutine that runs the steps uses a machine.
type machine struct {
	site     *site
	name, ip string
	home     string
	network  *memnet.Host
	system   *disk // system is mounted at the node's directory.
	disks    []*disk
	bays     int // bays counts the disks that the machine has ever had.
	installs int // installs counts the system disks that the machine has ever had.
	// flags are the options of the first start. The operator repeats them until a start has succeeded.
	flags container.Flags
	key   string // key is the file of --key, which the operator repeats in the same way.
	// declaredBuckets, unless it is empty, makes the next start that of foci container with this value of FOCI_BUCKETS.
	declaredBuckets string
	process         *process // process is nil while the machine is down.

	isOff      bool // isOff reports that the machine has no power, so that its peers get no reset.
	isIsolated bool // isIsolated reports that only the S3 clients reach the machine.
	isLost     bool // isLost reports that the machine is destroyed, and not yet replaced.
	// isReplacement reports that the machine takes the place of a lost one, which the operator declares with --name.
	isReplacement bool
	isLeaving     bool // isLeaving reports that the operator has tried to remove the node.
}

// process is one run of the server.
type process struct {
	mounts         *mounts
	interrupt      context.CancelFunc
	served, exited chan struct{}
	err            error // err is set before exited is closed.
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (m *machine) String() string { return m.name }

func (m *machine) host() hostenv.Host {
	return hostenv.Host{Network: m.network, Name: m.name, Env: map[string]string{"HOME": m.home}}
}

// install gives the machine an empty system disk. The disk gets a new path, because the goroutines of a killed server may
// still write real files to the old path.
func (m *machine) install() {
	m.installs++
	m.home = filepath.Join(m.site.dir, fmt.Sprint(m.name, "-", m.installs))
	dir, err := container.DefaultDir(m.host())
	must(err)
	m.system = newDisk(m.name+"/system", dir, systemDiskSize)
}

// addDisk mounts a blank disk, which the next start names.
func (m *machine) addDisk(size int64) *disk {
	m.bays++
	name := fmt.Sprint(m.name, "/disk", m.bays)
	d := newDisk(name, filepath.Join(m.site.mountRoot, name), size)
	d.latency.Store(int64(m.site.life.plan.Fsync))
	must(os.MkdirAll(d.dir, 0o700))
	m.disks = append(m.disks, d)
	return d
}

func (m *machine) isRunning() bool { return m.process != nil && !isClosed(m.process.exited) }

func (m *machine) isServing() bool { return m.isRunning() && isClosed(m.process.served) }

// start starts the server unless it is running, and does not wait.
func (m *machine) start() {
	if m.isRunning() {
		return
	}
	m.end(intact)
	m.isOff = false
	m.site.rewire()
	ctx, interrupt := context.WithCancel(context.Background())
	p := &process{mounts: newMounts(m.system, m.disks), interrupt: interrupt, served: make(chan struct{}), exited: make(chan struct{})}
	m.process = p
	cfg, start := m.config(p), server.Start
	if m.declaredBuckets != "" {
		dir := m.system.dir
		maps.Copy(cfg.Host.Env, map[string]string{
			"FOCI_BUCKETS": m.declaredBuckets, "FOCI_DISKS": strings.Join(cfg.Disks.Disks, ","), "FOCI_ADDRESS": m.ip, "FOCI_PLAIN_HTTP": "true",
		})
		cfg.Disks, cfg.Override = container.Flags{}, nil
		start = func(ctx context.Context, cfg server.Config) (*server.Server, error) {
			return server.StartContainer(ctx, cfg, dir)
		}
	}
	go func() {
		defer close(p.exited)
		s, err := start(ctx, cfg)
		if err == nil {
			close(p.served)
			<-s.Done()
			err = s.Close()
		}
		p.err = err
		if ctx.Err() == nil {
			m.site.life.logf("%s has exited: %v", m, err)
		}
	}()
}

func (m *machine) config(p *process) server.Config {
	cfg := server.Config{Host: m.host(), Disks: m.flags, Log: io.Discard}
	cfg.Host.FS = p.mounts
	if os.Getenv("FOCI_TEST_LOG") != "" {
		cfg.Log = serverLog{m.site.name + "/" + m.name, p.mounts}
	}
	for _, d := range m.disks {
		cfg.Disks.Disks = append(cfg.Disks.Disks, d.dir)
	}
	key, isReplacement := m.key, m.isReplacement
	cfg.Override = func(s *settings.Node) error {
		s.Addresses, s.Key = []settings.Address{container.Address(m.ip)}, key
		if isReplacement {
			s.Name = m.name
		}
		s.S3.PlainHTTP = new(true) // A handshake would cost more CPU time than most requests.
		return nil
	}
	cfg.ChangeNode = func(n *node.Config) {
		n.SegmentBytes = m.site.life.plan.Segment
		if !m.site.lacksMasterKeys {
			n.MasterKeys = testcluster.MasterKeys
		}
	}
	return cfg
}

// serverLog writes the log of a process to standard error, until the process is killed.
type serverLog struct {
	name   string
	mounts *mounts
}

func (l serverLog) Write(line []byte) (int, error) {
	if !l.mounts.hasEnded() {
		fmt.Fprintf(os.Stderr, "%s %s", l.name, line)
	}
	return len(line), nil
}

// await waits until the server serves or has exited, and returns an error unless it serves.
func (m *machine) await(limit time.Duration) error { return m.process.await(m, limit) }

func (p *process) await(m *machine, limit time.Duration) error {
	select {
	case <-p.served:
		return nil
	case <-p.exited:
		return fmt.Errorf("%s has not started: %w", m, p.err)
	case <-time.After(limit):
		return fmt.Errorf("%s does not serve %v after its start", m, limit)
	}
}

// startAll starts machines at the same time, and waits a while for them.
func startAll(machines ...*machine) (err error) {
	for _, m := range machines {
		m.start()
	}
	for _, m := range machines {
		err = errors.Join(err, m.await(startWait))
	}
	return err
}

// stop stops the server as SIGTERM does, and reports whether the server has exited by itself.
func (m *machine) stop() bool {
	p := m.process
	if p == nil {
		return true
	}
	defer m.end(intact)
	p.interrupt()
	select {
	case <-p.exited:
		return true
	case <-time.After(stopWait):
		return false
	}
}

// end kills the process. The goroutines of the process continue until they have stopped, but nothing that they do
// reaches the network or the disks.
func (m *machine) end(how vfs.Crash) {
	p := m.process
	if p == nil {
		return
	}
	if isClosed(p.served) {
		m.flags, m.key = container.Flags{}, ""
	}
	m.process, m.network = nil, m.network.Reboot()
	p.mounts.end(how)
	p.interrupt()
}

// atChange calls crash just before one of the machine's next changes to a disk, or after a second without that change. With
// isKeeperOnly, only the changes of the keeper count, which mark the steps of a move.
func (m *machine) atChange(r *rand.Rand, isKeeperOnly bool, crash func()) {
	system := m.system
	t := newTrap(1+r.Int64N(1<<r.IntN(7)), func(d *disk, _ vfs.Op) bool { return d == system || !isKeeperOnly })
	defer close(t.release)
	if isKeeperOnly { // A move has about ten steps, and each step is a write and an fsync.
		t.left.Store(1 + r.Int64N(24))
	}
	if m.process != nil {
		m.process.mounts.trap.Store(t)
	}
	select {
	case <-t.sprung:
	case <-time.After(time.Second):
	}
	crash()
}
