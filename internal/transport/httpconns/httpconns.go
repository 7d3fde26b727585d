// Package httpconns limits the connections of an HTTP server, without letting idle connections lock out new clients.
//
// A connection is idle while no handler runs for it. This includes the TLS handshake and incomplete headers. At the
// limit, one new connection waits, and the listener makes room in two ways:
//
//  1. It closes the connection that has been idle for longest, once that connection has been idle for a second.
//  2. The responses to new requests carry "Connection: close", so that busy clients take turns.
//
// [AcceptTLS] lets one port serve both HTTPS and plain HTTP.
//
// The listener never interrupts a running request. The package has no goroutines, and takes no other lock under its mutex.
package httpconns

import (
	"container/list"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// minIdle is how long a connection must be idle before it may be evicted. Until then, its request is probably on its
// way. Without this delay, the connections of a burst would evict each other.
const minIdle = time.Second

// Serve is like s.Serve(l), and serves at most limit connections at a time. It sets s.ConnState and wraps s.Handler.
func Serve(s *http.Server, l net.Listener, limit int) error {
	limited := &listener{Listener: l, slots: make(chan struct{}, limit), closed: make(chan struct{}), places: map[net.Conn]*list.Element{}}
	handler := s.Handler
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if limited.crowded.Load() {
			w.Header().Set("Connection", "close")
		}
		handler.ServeHTTP(w, r)
	})
	s.ConnState = limited.track
	s.DisableGeneralOptionsHandler = true // The built-in handler for OPTIONS * waits for a body without a timeout.
	return s.Serve(limited)
}

type listener struct {
	net.Listener
	slots   chan struct{} // slots has one element for each connection that is being served.
	closed  chan struct{}
	crowded atomic.Bool // crowded reports whether a new connection waits for a slot.

	mu     sync.Mutex
	idle   list.List                  // idle holds idleConn values, oldest first.
	places map[net.Conn]*list.Element // places indexes idle.
}

type idleConn struct {
	conn  net.Conn
	since time.Time
}

// Accept implements [net.Listener].
func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	select {
	case l.slots <- struct{}{}:
		return conn, nil
	default:
	}
	l.crowded.Store(true)
	defer l.crowded.Store(false)
	for {
		oldest, retry := l.takeOldest()
		if secure, ok := oldest.(interface{ NetConn() net.Conn }); ok {
			oldest = secure.NetConn() // Closing TLS sends an alert, which blocks if the client does not read.
		}
		if oldest != nil {
			_ = oldest.Close() // The server notices the end, and reports it to track.
		}
		select {
		case l.slots <- struct{}{}:
			return conn, nil
		case <-l.closed:
			_ = conn.Close() // Nothing was sent.
			return nil, net.ErrClosed
		case <-time.After(retry):
		}
	}
}

// takeOldest returns the connection to close, or nil, and the delay before the next attempt.
func (l *listener) takeOldest() (net.Conn, time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.idle.Len() == 0 {
		return nil, minIdle
	}
	oldest := l.idle.Front().Value.(idleConn)
	if left := minIdle - time.Since(oldest.since); left > 0 {
		return nil, left
	}
	l.unlist(oldest.conn)
	return oldest.conn, minIdle
}

func (l *listener) track(conn net.Conn, state http.ConnState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unlist(conn)
	switch state {
	case http.StateNew, http.StateIdle:
		l.places[conn] = l.idle.PushBack(idleConn{conn, time.Now()})
	case http.StateClosed, http.StateHijacked:
		<-l.slots
	}
}

func (l *listener) unlist(conn net.Conn) {
	if place := l.places[conn]; place != nil {
		l.idle.Remove(place)
		delete(l.places, conn)
	}
}

// Close implements [net.Listener]. Package http calls it only once.
func (l *listener) Close() error {
	close(l.closed)
	return l.Listener.Close()
}
