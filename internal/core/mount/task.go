package mount

import "time"

// task is a coroutine that Run resumes when the condition that it waits for holds.
type task struct {
	sched *scheduler
	body  func(*task)
	done  bool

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

// wait suspends the task until condition holds or the deadline has come.
func (t *task) wait(condition func() bool, deadline time.Duration) {
	if t.sched.now >= deadline || condition() {
		return
	}
	t.condition, t.deadline = condition, deadline
	if !t.yield(struct{}{}) {
		panic(stopped{})
	}
}

func (t *task) until(condition func() bool) { t.wait(condition, never) }

func (t *task) sleep(d time.Duration) { t.wait(func() bool { return false }, t.sched.now+d) }

// halt suspends the task until Run stops it.
func (t *task) halt() { t.until(func() bool { return false }) }

// abandon gives up the session, as if the mount had crashed. It does not return.
func (t *task) abandon(cause Errno) {
	t.sched.noteLoss(cause)
	t.halt()
}

// failMount stops the mount permanently. It does not return.
func (t *task) failMount(errno Errno) {
	t.sched.fail(errno)
	t.halt()
}

// failRemoved stops a mount whose file system has been removed. It does not return.
func (t *task) failRemoved() {
	t.sched.emit(Event{Kind: FileSystemRemoved})
	t.failMount(ESTALE)
}

// send makes one attempt of a request.
func (t *task) send(r Request) Response {
	t.sched.submit(t, r)
	t.writing, t.response = r.Kind == Put || r.Kind == Swap, nil
	if !t.unanswered && r.Kind != Await && (!t.writing || r.Priority == Essential) {
		t.unanswered, t.askedAt = true, t.sched.now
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
	if len(items) == 1 || t.sched.limited && len(t.sched.tasks) >= maxTasks {
		for _, item := range items {
			f(t, item)
		}
		return
	}
	running := min(len(items), maxParallel)
	for range running {
		t.sched.spawn(func(t *task) {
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
func (t *task) call(calls callSource, attempt func(*Call) error) error {
	c := calls.beginInternal()
	defer c.End()
	var err error
	t.until(func() bool {
		err = attempt(c)
		return err != ErrWait
	})
	return err
}
