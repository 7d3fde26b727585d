package handshake

import (
	"container/list"
	"net"
	"sync"
)

// connSet is a bounded set of connections, ordered by arrival. When the set exceeds its limit, the
// oldest connection is closed.
type connSet struct {
	limit int

	mu     sync.Mutex
	conns  list.List // conns and closed are guarded by mu
	closed bool
}

// enter adds a connection; the returned function removes it.
func (s *connSet) enter(conn net.Conn) (leave func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = conn.Close() // the set is closed
		return func() {}
	}
	if s.conns.Len() >= s.limit {
		oldest := s.conns.Front()
		s.conns.Remove(oldest)
		_ = oldest.Value.(net.Conn).Close() // nothing was served on it
	}
	e := s.conns.PushBack(conn)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.conns.Remove(e)
	}
}

func (s *connSet) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns.Len()
}

// close closes all connections in the set, including any that are added later.
func (s *connSet) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for e := s.conns.Front(); e != nil; e = e.Next() {
		_ = e.Value.(net.Conn).Close() // nothing was served on it
	}
}
