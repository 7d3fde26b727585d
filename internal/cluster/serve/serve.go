package serve

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/access"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Handler serves the requests of one method.
type Handler struct {
	method wire.Method
	serve  func(*mesh.Incoming)
	unwrap func(*mesh.Incoming) bool // if set, called instead of serve
}

// On returns a handler that decodes a request, checks the requester's rights
// and calls f. The request type determines the method.
func On[M any, P interface {
	*M
	codec.Message
}](f func(*mesh.Incoming, P)) Handler {
	return Handler{method: wire.MethodOf(P(new(M))), serve: func(in *mesh.Incoming) {
		v := new(struct { // one allocation
			message   M
			reader    codec.Reader
			requester access.Requester
		})
		q := P(&v.message)
		err := v.reader.Unmarshal(in.Header, q)
		if err == nil {
			v.requester = requester(in)
			err = access.Check(&v.requester, q)
		}
		if err != nil {
			in.Fail(err)
			return
		}
		f(in, q)
	}}
}

// Unwrap returns a handler for a method that wraps another request. f replaces
// the request with the inner one, which is then served. If f returns false, it
// must have failed the request.
func Unwrap(m wire.Method, f func(*mesh.Incoming) bool) Handler {
	return Handler{method: m, unwrap: f}
}

// When wraps the given handlers, so that they run only if the ready function returns true. If that function returns
// false, it must have failed the request.
func When(ready func(*mesh.Incoming) bool, all ...Handler) []Handler {
	for i := range all {
		serve := all[i].serve
		all[i].serve = func(in *mesh.Incoming) {
			if ready(in) {
				serve(in)
			}
		}
	}
	return all
}

// Refuse returns handlers that fail every storage node method with err. A
// process that stores nothing uses them.
func Refuse(err error) []Handler {
	var all []Handler
	for _, r := range wire.Methods() {
		if r.Method.OfNodes() {
			all = append(all, Handler{method: r.Method, serve: func(in *mesh.Incoming) { in.Fail(err) }})
		}
	}
	return all
}

// Requester returns the identity that a request is made under. For a relayed request, that is
// the original client.
func Requester(in *mesh.Incoming) *access.Requester {
	a := requester(in)
	return &a
}

func requester(in *mesh.Incoming) access.Requester {
	return access.Requester{Principal: in.From.Principal, Rights: in.From.Rights}
}

// Handlers is the table of the handlers of one process.
type Handlers struct {
	byMethod []func(*mesh.Incoming) // byMethod is indexed by method number.
}

// New builds the table from exactly one handler per method. The handlers of slow methods are
// passed to runSlow, which runs the handler on a separate goroutine or fails the request. If
// runSlow is nil, slow methods run on the goroutine that reads the channel.
func New(runSlow func(*mesh.Incoming, func(*mesh.Incoming)), all ...Handler) (*Handlers, error) {
	s := new(Handlers)
	for _, h := range all {
		row := h.method.Row()
		switch {
		case row == nil:
			return nil, foci.Errorf(foci.Internal, "a handler is registered for %v, which is not in the table of methods", h.method)
		case s.get(h.method) != nil:
			return nil, foci.Errorf(foci.Internal, "method %v has two handlers", h.method)
		}
		serve := h.serve
		switch {
		case h.unwrap != nil:
			serve = func(in *mesh.Incoming) {
				if h.unwrap(in) {
					s.Serve(in)
				}
			}
		case row.Slow && runSlow != nil:
			serve = func(in *mesh.Incoming) { runSlow(in, h.serve) }
		}
		s.set(h.method, serve)
	}
	for _, r := range wire.Methods() {
		if s.get(r.Method) == nil {
			return nil, foci.Errorf(foci.Internal, "method %v has no handler", r.Method)
		}
	}
	return s, nil
}

// Only returns a table that contains just the given handlers. It is meant for tests.
func Only(all ...Handler) *Handlers {
	s := new(Handlers)
	for _, h := range all {
		s.set(h.method, h.serve)
	}
	return s
}

func (s *Handlers) set(m wire.Method, serve func(*mesh.Incoming)) {
	if int(m) >= len(s.byMethod) {
		s.byMethod = append(s.byMethod, make([]func(*mesh.Incoming), int(m)+1-len(s.byMethod))...)
	}
	s.byMethod[m] = serve
}

func (s *Handlers) get(m wire.Method) func(*mesh.Incoming) {
	if int(m) >= len(s.byMethod) {
		return nil
	}
	return s.byMethod[m]
}

// Serve serves one request. It blocks only if a slow method runs on the calling goroutine; see [New].
func (s *Handlers) Serve(in *mesh.Incoming) {
	serve := s.get(in.Method)
	if serve == nil {
		in.Fail(foci.Errorf(foci.Protocol, "method %d is not known to this node", in.Method))
		return
	}
	serve(in)
}
