package mount

import (
	"iter"
	"slices"
	"time"
)

// scheduler holds the time, the tasks, their requests, and the output of the current Run.
type scheduler struct {
	retrier *retrier // retrier repeats the requests of the tasks.
	limited bool     // limited makes inParallel respect maxTasks.

	now  time.Duration
	wall int64

	tasks    []*task
	needsRun bool
	callWake time.Duration // callWake is the earliest time for which a call is waiting.
	out      Output

	// No task runs while lost or fatal is set.
	lost  Errno // lost is set when the session must be abandoned, and says why.
	fatal Errno // fatal is the error of every call once the mount has stopped working.

	lastRequest uint64
	pending     map[uint64]*task
	// abandonedWrites holds the writes of stopped tasks that have no response yet.
	abandonedWrites map[uint64]bool
}

func newScheduler(r *retrier, limited bool) scheduler {
	return scheduler{
		retrier: r, limited: limited, now: -1, callWake: never,
		pending: map[uint64]*task{}, abandonedWrites: map[uint64]bool{},
	}
}

func (s *scheduler) setTime(t Time) { s.now, s.wall = max(t.Mono, s.now+1), t.Wall }

// tick returns a time that is later than all earlier times.
func (s *scheduler) tick() time.Duration {
	s.now++
	return s.now
}

// wake asks for a Run, because a task or a call may be able to continue.
func (s *scheduler) wake() { s.needsRun = true }

// spawn adds a task, which starts in the current or the next Run.
func (s *scheduler) spawn(body func(*task)) *task {
	t := &task{sched: s, body: body, deadline: longAgo}
	s.tasks = append(s.tasks, t)
	s.needsRun = true
	return t
}

// runTasks resumes each task that can continue, once.
func (s *scheduler) runTasks() {
	s.needsRun = false
	for i := 0; i < len(s.tasks) && s.lost == 0 && s.fatal == 0; i++ {
		t := s.tasks[i]
		if s.now < t.deadline && !t.condition() {
			continue
		}
		if t.resume == nil {
			t.resume, t.stop = iter.Pull(t.coroutine)
		}
		t.resume()
		s.needsRun = true
	}
	s.tasks = slices.DeleteFunc(s.tasks, func(t *task) bool { return t.done })
}

// stopTasks ends all tasks. The responses to their requests are ignored.
func (s *scheduler) stopTasks() {
	for _, t := range s.tasks {
		if t.stop != nil {
			t.stop()
		}
	}
	for id, t := range s.pending {
		if t.writing {
			s.abandonedWrites[id] = true
		}
	}
	clear(s.pending)
	s.tasks, s.needsRun = nil, false
}

// noteLoss stops the tasks until the mount has discarded its session.
func (s *scheduler) noteLoss(cause Errno) { s.lost = cause }

// resumeAfterLoss lets tasks run again once the mount has discarded a lost session.
func (s *scheduler) resumeAfterLoss() { s.lost = 0 }

// fail stops the mount permanently.
func (s *scheduler) fail(errno Errno) {
	if s.fatal == 0 {
		s.fatal = errno
	}
}

// takeOutput returns the effects of the current Run, and starts a new output.
func (s *scheduler) takeOutput() Output {
	out := s.out
	out.Wake = s.nextWake()
	s.out = Output{}
	return out
}

func (s *scheduler) nextWake() time.Duration {
	if s.callWake <= s.now {
		s.callWake = never
	}
	wake := min(s.callWake, s.now+time.Hour)
	for _, t := range s.tasks {
		wake = min(wake, t.deadline)
	}
	return wake
}

// wakeCallsAt makes sure that a Run happens at the given time.
func (s *scheduler) wakeCallsAt(at time.Duration) {
	if at < s.callWake {
		s.callWake, s.needsRun = at, true
	}
}

// submit adds a task's request to the output.
func (s *scheduler) submit(t *task, r Request) {
	s.lastRequest++
	r.ID = s.lastRequest
	s.pending[r.ID] = t
	s.out.Requests = append(s.out.Requests, r)
}

func (s *scheduler) deliver(id uint64, r Response) {
	if t := s.pending[id]; t != nil {
		t.response = &r
	}
	delete(s.pending, id)
	delete(s.abandonedWrites, id)
	s.needsRun = true
}

func (s *scheduler) longestUnanswered() (longest time.Duration) {
	for _, t := range s.tasks {
		if t.unanswered {
			longest = max(longest, s.now-t.askedAt)
		}
	}
	return longest
}

func (s *scheduler) emit(e Event) { s.out.Events = append(s.out.Events, e) }

func (s *scheduler) reportDamage(key string) { s.emit(Event{Kind: ObjectDamaged, Key: key}) }
