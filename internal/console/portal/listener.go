package portal

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
)

// acceptTLS returns a listener whose connections speak either TLS or plain text, as the client chooses. One port can
// then serve HTTPS to other machines, and plain HTTP to a browser at the end of a tunnel. The certificate may be nil.
func acceptTLS(l net.Listener, certificate func() *tls.Certificate) net.Listener {
	if certificate == nil {
		return l
	}
	current := func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return certificate(), nil }
	return eitherListener{l, &tls.Config{GetCertificate: current, MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}}}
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
// and before it uses the connection on another goroutine.
type eitherConn struct {
	net.Conn
	config *tls.Config
	chosen net.Conn // chosen is nil until the first byte has arrived.
}

// Read implements [net.Conn].
func (c *eitherConn) Read(p []byte) (int, error) {
	if c.chosen == nil {
		first := make([]byte, 1)
		if _, err := io.ReadFull(c.Conn, first); err != nil {
			return 0, err
		}
		if c.chosen = (replayConn{c.Conn, io.MultiReader(bytes.NewReader(first), c.Conn)}); first[0] == tlsHandshake {
			c.chosen = tls.Server(c.chosen, c.config)
		}
	}
	return c.chosen.Read(p)
}

// Write implements [net.Conn].
func (c *eitherConn) Write(p []byte) (int, error) {
	if c.chosen == nil {
		return c.Conn.Write(p)
	}
	return c.chosen.Write(p)
}

// replayConn is a connection that is read through another reader.
type replayConn struct {
	net.Conn
	reader io.Reader
}

// Read implements [net.Conn].
func (c replayConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// tlsState returns the state of a request's TLS connection, or nil for plain HTTP.
func tlsState(r *http.Request) *tls.ConnectionState {
	if either, ok := r.Context().Value(connKey{}).(*eitherConn); ok {
		if conn, ok := either.chosen.(*tls.Conn); ok {
			return new(conn.ConnectionState())
		}
	}
	return nil
}
