package pace

import (
	"sync"
	"time"

	"github.com/foci-store/foci/internal/core/disksched"
)

// Devices holds the schedulers of a node's devices. The zero value is ready for use, and is safe for concurrent use.
type Devices struct {
	mu   sync.Mutex
	byID map[uint64]*Device
}

// Get returns the scheduler of the device with the given ID.
func (ds *Devices) Get(id uint64) *Device {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.byID == nil {
		ds.byID = map[uint64]*Device{}
	}
	if ds.byID[id] == nil {
		ds.byID[id] = NewDevice()
	}
	return ds.byID[id]
}

// Device schedules the background work of one storage device. It is safe for concurrent use.
type Device struct {
	created time.Time

	mu      sync.Mutex // mu guards the fields below.
	machine disksched.Machine
	waiters map[disksched.Ticket]chan struct{} // Each channel is closed when its turn begins.
	timer   *time.Timer
	wake    time.Duration // wake is the time for which the timer is set, or 0.
}

// NewDevice returns the scheduler of an idle device.
func NewDevice() *Device {
	return &Device{created: time.Now(), waiters: map[disksched.Ticket]chan struct{}{}}
}

func (d *Device) now() time.Duration { return time.Since(d.created) }

// Request is a client's request that is using a device. The zero Request uses no device.
type Request struct {
	device *Device
	began  time.Duration
}

// BeginRequest makes background work yield to a client until [Request.End] is called. It does not block.
func (d *Device) BeginRequest() Request {
	d.mu.Lock()
	d.machine.ClientBegan()
	d.mu.Unlock()
	return Request{d, d.now()}
}

// End ends the request. Call it exactly once.
func (r Request) End() {
	d := r.device
	if d == nil {
		return
	}
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.machine.ClientEnded(now, now-r.began)
	d.dispatch(now)
}

// HasClients reports whether clients are using the device.
func (d *Device) HasClients() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.machine.HasClients(d.now())
}

func (d *Device) step(p Priority) (bytes int64, length time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.machine.Step(d.now(), p)
}

// acquire waits for a turn. It returns false if stop is closed first.
func (d *Device) acquire(p Priority, stop <-chan struct{}) (disksched.Ticket, bool) {
	select {
	case <-stop:
		return 0, false
	default:
	}
	granted := make(chan struct{})
	d.mu.Lock()
	t := d.machine.Request(p)
	d.waiters[t] = granted
	d.dispatch(d.now())
	d.mu.Unlock()
	select {
	case <-granted:
		return t, true
	case <-stop:
		d.release(t)
		return 0, false
	}
}

func (d *Device) release(t disksched.Ticket) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.now()
	delete(d.waiters, t)
	d.machine.Release(now, t)
	d.dispatch(now)
}

// dispatch starts the next turn if one is due, and sets the timer. The caller holds mu.
func (d *Device) dispatch(now time.Duration) {
	t, wake := d.machine.Next(now)
	if t != 0 {
		close(d.waiters[t])
		delete(d.waiters, t)
	}
	if wake == 0 || d.wake != 0 && d.wake <= wake { // A timer that fires too early is harmless.
		return
	}
	d.wake = wake
	if d.timer == nil {
		d.timer = time.AfterFunc(wake-now, d.onTimer)
		return
	}
	d.timer.Reset(wake - now)
}

func (d *Device) onTimer() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wake = 0
	d.dispatch(d.now())
}
