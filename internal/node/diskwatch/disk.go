package diskwatch

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// DefaultHungAfter is the default of [Config.HungAfter].
const DefaultHungAfter = 10 * time.Second

// Config describes the directory to watch.
type Config struct {
	FS  vfs.FS
	Dir string
	// HungAfter is how long a call may be in flight on a disk that shows no progress.
	// Zero means DefaultHungAfter.
	HungAfter time.Duration
	Log       *slog.Logger
	// OnError, if not nil, is called when the device has failed a call on a file. It must not block.
	OnError func(file string)
	// Sleep, if not nil, can let the disk spin down.
	Sleep *Sleep
}

// Sleep joins the disks of a machine, which sleep and wake together.
type Sleep struct {
	// IsAllowed reports whether unused disks may sleep at present. It must not block.
	IsAllowed func() bool

	wakes atomic.Uint64 // wakes rises while a call waits for one of the disks to spin up.
}

// Disk is the disk of one directory. All methods may be called concurrently.
type Disk struct {
	cfg      Config
	interval time.Duration // interval is the time between two ticks.
	monitor  monitor
	index    monitor // index watches the device of an external index, whose calls say nothing about the disk's progress.
	watch    sync.Once
	shed     atomic.Pointer[func(error)]
	pin      *vfs.Pin
	fs       vfs.FS // fs is pin, observed by monitor.
	probeNow chan struct{}
	stop     chan struct{}
	tasks    sync.WaitGroup

	refusal atomic.Pointer[foci.Error] // nil while the disk is in service; written under mu
	hangs   atomic.Uint64
	errors  atomic.Uint64 // errors counts the errors of the device.
	checked atomic.Uint64 // checked is the value of the errors field at the start of the last Check.

	mu        sync.Mutex // guards the fields below
	closed    bool
	holds     diskhealth.Pending[Holder]
	hung      chan struct{} // closed while refusal is set
	applied   chan struct{} // closed when the latest Apply has finished
	unapplied int           // number of Apply calls that have not finished
}

// monitor wraps the diskhealth state machine to make it safe for concurrent use.
type monitor struct {
	mu      sync.Mutex
	machine diskhealth.Machine // guarded by mu
	service diskhealth.Service // guarded by mu
	rolled  time.Duration      // rolled is the start of the current period over which the service time is measured. It is guarded by mu.
	wakes   uint64             // wakes is the last seen value of [Sleep.wakes]. It is guarded by mu.
	origin  time.Time          // origin is the zero of the monitor's clock.
	reads   atomic.Uint64
}

func (m *monitor) Begin(c diskhealth.Call) diskhealth.Ticket {
	c.Began, c.IsProbe = time.Since(m.origin), strings.HasSuffix(c.Path, ProbeFile)
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.machine.Begin(c)
}

func (m *monitor) End(t diskhealth.Ticket) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.machine.End(t)
	m.service.Add(c, time.Since(m.origin))
	if c.Op == diskhealth.Read {
		m.reads.Add(1)
	}
}

func (m *monitor) tick() diskhealth.Verdict {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := time.Since(m.origin); now-m.rolled >= diskhealth.ServicePeriod {
		m.rolled = now
		m.service.Roll()
	}
	return m.machine.Tick()
}

// New returns a Disk that does nothing until Watch or Start.
func New(cfg Config) *Disk {
	d := &Disk{
		cfg: cfg, interval: max(cmp.Or(cfg.HungAfter, DefaultHungAfter)/diskhealth.Patience, time.Millisecond),
		probeNow: make(chan struct{}), stop: make(chan struct{}), hung: make(chan struct{}), applied: make(chan struct{}),
	}
	close(d.applied)
	d.pin = vfs.NewPin(cfg.FS, cfg.Dir, d.noteError)
	d.fs = vfs.Observe(d.pin, &d.monitor)
	d.monitor.origin, d.index.origin = time.Now(), time.Now()
	return d
}

// FS returns the file system through which all I/O in the directory must go.
func (d *Disk) FS() vfs.FS { return d.fs }

// IndexObserver returns the observer for the I/O of an index on another device. The disk is out of service while that
// device is hung. The caller must probe that device.
func (d *Disk) IndexObserver() vfs.Observer { return &d.index }

// Start begins to watch and probe the directory, which must exist. While the disk is hung, the shed callback is called
// at each tick with the error from [Disk.Refusal], so that it can fail queued work. The callback may be nil.
func (d *Disk) Start(shed func(error)) {
	d.shed.Store(&shed)
	d.tasks.Go(d.probe)
	d.Watch()
}

// Watch begins to watch the calls to the directory, but writes no probe. Start may follow.
func (d *Disk) Watch() { d.watch.Do(func() { d.tasks.Go(d.tickUntilClosed) }) }

func (d *Disk) tickUntilClosed() {
	ticker := time.NewTicker(d.interval)
	defer ticker.Stop()
	for {
		select {
		case <-d.stop:
			return
		case <-ticker.C:
			var shed func(error)
			if p := d.shed.Load(); p != nil {
				shed = *p
			}
			d.tick(shed)
		}
	}
}

// Close stops watching and waits for the Disk's goroutines. It blocks while the disk is hung.
func (d *Disk) Close() {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	close(d.stop)
	d.tasks.Wait()
}

// spawn runs f on a new goroutine. Close waits for it unless Close has already been called.
func (d *Disk) spawn(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		go f()
		return
	}
	d.tasks.Go(f)
}

// Refusal returns a NotReady error while the disk is hung, and nil otherwise. NotReady means "not
// applied", so return this error only for a request that has not reached the disk.
func (d *Disk) Refusal() error {
	if e := d.refusal.Load(); e != nil {
		return e
	}
	return nil
}

// ServiceTime returns the present and the best time that the disk needs for one call; see [diskhealth.Service].
func (d *Disk) ServiceTime() (present, best time.Duration) {
	d.monitor.mu.Lock()
	defer d.monitor.mu.Unlock()
	return d.monitor.service.Time(), d.monitor.service.Best()
}

// Reads returns how many reads of content or metadata have returned.
func (d *Disk) Reads() uint64 { return d.monitor.reads.Load() }

// IsAsleep reports whether the disk may have spun down.
func (d *Disk) IsAsleep() bool {
	d.monitor.mu.Lock()
	defer d.monitor.mu.Unlock()
	return d.monitor.machine.Sleeps()
}

// Hangs returns how often the disk has been declared hung.
func (d *Disk) Hangs() uint64 { return d.hangs.Load() }

// followSleep passes the state of the machine's other disks to the monitor.
func (d *Disk) followSleep(s *Sleep) {
	tick, wakes := time.Duration(0), s.wakes.Load()
	if s.IsAllowed() {
		tick = d.interval
	}
	d.monitor.mu.Lock()
	defer d.monitor.mu.Unlock()
	d.monitor.machine.AllowSleep(tick)
	if wakes != d.monitor.wakes {
		d.monitor.wakes = wakes
		d.monitor.machine.Wake()
	}
}

func (d *Disk) tick(shed func(error)) {
	if d.cfg.Sleep != nil {
		d.followSleep(d.cfg.Sleep)
	}
	v := d.monitor.tick()
	if v.Wakes {
		d.cfg.Sleep.wakes.Add(1)
	}
	if v.Probe {
		wait.Signal(d.probeNow) // The signal is dropped while the previous probe runs.
	}
	if index := d.index.tick(); !v.Hung {
		v = index
	}
	if !v.Hung {
		if d.resume() {
			d.cfg.Log.Warn("the disk has recovered and is back in service", "dir", d.cfg.Dir)
		}
		return
	}
	why := &foci.Error{
		Kind: foci.NotReady, Where: d.cfg.Dir,
		Msg: fmt.Sprintf("the disk is hung: a %v of %s has not returned for %v", v.Stuck.Op, v.Stuck.Path, time.Duration(v.Ticks)*d.interval),
		Fix: "check the disk and the kernel log; service resumes when the disk responds",
	}
	first := d.suspend(why)
	for _, h := range d.blockedHolders() {
		h.Release(why)
	}
	if shed != nil {
		shed(why)
	}
	if first { // This comes last because the log may be on the hung disk.
		d.cfg.Log.Error("the disk is hung and out of service", "dir", d.cfg.Dir, "call", v.Stuck.Op.String(), "file", v.Stuck.Path)
	}
}

// suspend takes the disk out of service, and reports whether the disk was in service until this call.
func (d *Disk) suspend(why *foci.Error) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.refusal.Swap(why) != nil {
		return false
	}
	d.hangs.Add(1)
	close(d.hung)
	return true
}

// resume puts the disk back in service unless an Apply is pending, and reports whether it did.
func (d *Disk) resume() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.unapplied > 0 || d.refusal.Swap(nil) == nil {
		return false
	}
	d.hung = make(chan struct{})
	return true
}
