package mount

import (
	"iter"
	"slices"
	"time"
)

// scheduler holds the tasks and their requests.
type scheduler struct {
	tasks    []*task
	needsRun bool
	callWake time.Duration // callWake is the earliest time for which a call is waiting.
	out      Output

	lastRequest uint64
	pending     map[uint64]*task
	// abandonedWrites holds the writes of stopped tasks that have no response yet.
	abandonedWrites map[uint64]bool
}

func newScheduler() scheduler {
	return scheduler{callWake: never, pending: map[uint64]*task{}, abandonedWrites: map[uint64]bool{}}
}

// task is a coroutine that Run resumes when the condition that it waits for holds.
type task struct {
	m    *Machine
	body func(*task)
	done bool

	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool

	condition func() bool
	deadline  time.Duration

	writing  bool      // writing reports that the task's pending request is a write.
	response *Response // response is the result of that request, once it has arrived.
	// unanswered reports that the store has been silent or unavailable since askedAt.
	unanswered bool
	askedAt    time.Duration
}

// stopped is the panic value that unwinds a stopped task.
type stopped struct{}

// spawn adds a task, which starts in the current or the next Run.
func (m *Machine) spawn(body func(*task)) *task {
	t := &task{m: m, body: body, deadline: longAgo}
	m.tasks = append(m.tasks, t)
	m.needsRun = true
	return t
}

func (t *task) coroutine(yield func(struct{}) bool) {
	defer func() {
		t.done = true
		if r := recover(); r != nil && r != any(stopped{}) {
			panic(r)
		}
	}()
	t.yield = yield
	t.body(t)
}

// runTasks resumes each task that can continue, once.
func (m *Machine) runTasks() {
	m.needsRun = false
	for i := 0; i < len(m.tasks) && m.lost == 0 && m.fatal == 0; i++ {
		t := m.tasks[i]
		if m.now < t.deadline && !t.condition() {
			continue
		}
		if t.resume == nil {
			t.resume, t.stop = iter.Pull(t.coroutine)
		}
		t.resume()
		m.needsRun = true
	}
	m.tasks = slices.DeleteFunc(m.tasks, func(t *task) bool { return t.done })
}

// stopTasks ends all tasks. The responses to their requests are ignored.
func (m *Machine) stopTasks() {
	for _, t := range m.tasks {
		if t.stop != nil {
			t.stop()
		}
	}
	for id, t := range m.pending {
		if t.writing {
			m.abandonedWrites[id] = true
		}
	}
	clear(m.pending)
	m.tasks, m.needsRun = nil, false
}

// resumeAfterLoss lets tasks run again once the mount has discarded a lost session.
func (m *Machine) resumeAfterLoss() { m.lost = 0 }

func (m *Machine) nextWake() time.Duration {
	if m.callWake <= m.now {
		m.callWake = never
	}
	wake := min(m.callWake, m.now+time.Hour)
	for _, t := range m.tasks {
		wake = min(wake, t.deadline)
	}
	return wake
}

// wakeCallsAt makes sure that a Run happens at the given time.
func (m *Machine) wakeCallsAt(at time.Duration) {
	if at < m.callWake {
		m.callWake, m.needsRun = at, true
	}
}

// Deliver passes the result of a request to the machine. Call it exactly once for each request.
func (m *Machine) Deliver(id uint64, r Response) { m.deliver(id, r) }

func (m *Machine) deliver(id uint64, r Response) {
	if t := m.pending[id]; t != nil {
		t.response = &r
	}
	delete(m.pending, id)
	delete(m.abandonedWrites, id)
	m.needsRun = true
}

// wait suspends the task until condition holds or the deadline has come.
func (t *task) wait(condition func() bool, deadline time.Duration) {
	if t.m.now >= deadline || condition() {
		return
	}
	t.condition, t.deadline = condition, deadline
	if !t.yield(struct{}{}) {
		panic(stopped{})
	}
}

func (t *task) until(condition func() bool) { t.wait(condition, never) }

func (t *task) sleep(d time.Duration) { t.wait(func() bool { return false }, t.m.now+d) }

// halt suspends the task until Run stops it.
func (t *task) halt() { t.until(func() bool { return false }) }

// abandon gives up the session, as if the mount had crashed. It does not return.
func (t *task) abandon(cause Errno) {
	t.m.lost = cause
	t.halt()
}

// failMount stops the mount permanently. It does not return.
func (t *task) failMount(errno Errno) {
	t.m.fail(errno)
	t.halt()
}

// failRemoved stops a mount whose file system has been removed. It does not return.
func (t *task) failRemoved() {
	t.m.emit(Event{Kind: FileSystemRemoved})
	t.failMount(ESTALE)
}

// send makes one attempt of a request.
func (t *task) send(r Request) Response {
	m := t.m
	m.lastRequest++
	r.ID = m.lastRequest
	m.pending[r.ID] = t
	m.out.Requests = append(m.out.Requests, r)
	t.writing, t.response = r.Kind == Put || r.Kind == Swap, nil
	if !t.unanswered && r.Kind != Await && (!t.writing || r.Priority == Essential) {
		t.unanswered, t.askedAt = true, m.now
	}
	t.until(func() bool { return t.response != nil })
	response := *t.response
	t.unanswered = t.unanswered && response.Status == Unavailable
	t.response = nil
	return response
}

// maxParallel is the number of requests that one step of a task has in flight.
const maxParallel = 16

// inParallel calls f for each item, in up to maxParallel new tasks, and waits for all of them.
func inParallel[T any](t *task, items []T, f func(*task, T)) {
	if len(items) == 1 || t.m.cfg.Limited && len(t.m.tasks) >= maxTasks {
		for _, item := range items {
			f(t, item)
		}
		return
	}
	running := min(len(items), maxParallel)
	for range running {
		t.m.spawn(func(t *task) {
			for len(items) > 0 {
				item := items[0]
				items = items[1:]
				f(t, item)
			}
			running--
		})
	}
	t.until(func() bool { return running == 0 })
}

// call runs a file system operation from within a task.
func (t *task) call(attempt func(*Call) error) error {
	c := t.m.Begin()
	defer c.End()
	var err error
	t.until(func() bool {
		err = attempt(c)
		return err != ErrWait
	})
	return err
}
