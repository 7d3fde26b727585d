package httpconns

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"sync/atomic"
)

// AcceptTLS returns a listener whose connections speak either TLS or plain text, as the client chooses. A handler can then
// refuse a plain request in its own protocol, and tells the two kinds apart by [http.Request.TLS].
//
// AcceptTLS sets s.ConnContext and wraps s.Handler.
func AcceptTLS(s *http.Server, l net.Listener, config *tls.Config) net.Listener {
	type connKey struct{}
	s.ConnContext = func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) }
	handler := s.Handler
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn := r.Context().Value(connKey{}).(*eitherConn).secure.Load(); conn != nil {
			r.TLS = new(conn.ConnectionState())
		}
		handler.ServeHTTP(w, r)
	})
	return eitherListener{l, config}
}

type eitherListener struct {
	net.Listener
	config *tls.Config
}

// Accept implements [net.Listener].
func (l eitherListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &eitherConn{Conn: conn, config: l.config}, nil
}

// tlsHandshake is the first byte of every TLS connection. No HTTP request starts with this byte.
const tlsHandshake = 0x16

// eitherConn chooses its protocol in the first Read. Package http makes that call under its timeout for headers,
// and before it reads or writes on another goroutine.
type eitherConn struct {
	net.Conn
	config *tls.Config
	chosen net.Conn                 // chosen is nil until the first byte has arrived.
	batch  *batchConn               // batch is the connection below TLS.
	secure atomic.Pointer[tls.Conn] // secure is nil unless chosen speaks TLS. Close reads it on any goroutine.
}

// Read implements [net.Conn].
func (c *eitherConn) Read(p []byte) (int, error) {
	if c.chosen == nil {
		first := make([]byte, 1)
		if _, err := io.ReadFull(c.Conn, first); err != nil {
			return 0, err
		}
		c.chosen = replayConn{c.Conn, io.MultiReader(bytes.NewReader(first), c.Conn)}
		if first[0] == tlsHandshake {
			c.batch = &batchConn{Conn: c.chosen}
			secure := tls.Server(c.batch, c.config)
			c.chosen = secure
			c.secure.Store(secure)
		}
	}
	return c.chosen.Read(p)
}

// Write implements [net.Conn].
func (c *eitherConn) Write(p []byte) (int, error) {
	if c.chosen == nil {
		return c.Conn.Write(p)
	}
	if c.batch != nil && len(p) >= minBatched {
		return c.batch.writeThrough(c.chosen, p)
	}
	return c.chosen.Write(p)
}

// CloseWrite ends a TLS stream. Package http calls it before it closes a connection with an unread body.
func (c *eitherConn) CloseWrite() error {
	if secure := c.secure.Load(); secure != nil {
		return secure.CloseWrite()
	}
	return nil
}

// Close implements [net.Conn].
func (c *eitherConn) Close() error {
	if secure := c.secure.Load(); secure != nil {
		return secure.Close()
	}
	return c.Conn.Close()
}

// NetConn is like [tls.Conn.NetConn].
func (c *eitherConn) NetConn() net.Conn { return c.Conn }

// replayConn is a connection that is read through another reader.
type replayConn struct {
	net.Conn
	reader io.Reader
}

// Read implements [net.Conn].
func (c replayConn) Read(p []byte) (int, error) { return c.reader.Read(p) }
