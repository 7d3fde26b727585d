package fssim

import (
	"iter"
	"runtime/debug"
	"time"
)

// process is a coroutine that can wait for simulated events.
type process struct {
	*sim
	resume func()
	kill   func()
	yield  func(struct{}) bool
	ended  bool
}

// killed is the panic value that unwinds the stack of a killed process.
type killed struct{}

// spawn starts a process.
func (s *sim) spawn(body func(*process)) *process {
	p := &process{sim: s}
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		defer func() { p.ended = true; s.recovered(recover()) }()
		p.yield = yield
		body(p)
	})
	p.resume = func() { next() }
	p.kill = func() { stop(); p.ended = true }
	s.processes = append(s.processes, p)
	s.After(0, p.resume)
	return p
}

// recovered turns a panic into a failure of the run.
func (s *sim) recovered(value any) {
	if value != nil && value != (killed{}) {
		s.fail("panic: %v\n%s", value, debug.Stack())
	}
}

// suspend waits until an event resumes the process.
func (p *process) suspend() {
	if !p.yield(struct{}{}) {
		panic(killed{})
	}
}

func (p *process) sleep(d time.Duration) {
	p.After(d, p.resume)
	p.suspend()
}

// until waits for a condition, which it checks ten times per TTL.
func (p *process) until(done func() bool) {
	for !done() {
		p.sleep(p.super.TTL / 10)
	}
}
