package notify

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/singleflight"

	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/transport/network"
)

// connectTimeout limits the connection to one NATS server.
const connectTimeout = 3 * time.Second

// stream publishes each event to a subject of NATS JetStream. It connects on demand. The library neither
// reconnects nor buffers events, because the runner retries.
type stream struct {
	servers string
	subject string
	options []nats.Option
	dials   singleflight.Group

	mu     sync.Mutex
	js     jetstream.JetStream // js is nil before the first connection.
	closed bool
}

// dialer implements [nats.CustomDialer].
type dialer network.DialFunc

func (d dialer) Dial(kind, addr string) (net.Conn, error) { return d(context.Background(), kind, addr) }

func newStream(d *destination.Opened) *stream {
	s := &stream{servers: d.Address, subject: d.Subject, options: []nats.Option{
		nats.Name("foci"), nats.NoReconnect(), nats.IgnoreDiscoveredServers(), nats.Timeout(connectTimeout), nats.FlusherTimeout(sendTimeout),
		nats.SetCustomDialer(dialer(network.DialWithin(d.Network, connectTimeout))),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // The default handler prints to standard error.
	}}
	if strings.Contains(strings.ToLower(d.Address), "tls://") {
		s.options = append(s.options, nats.Secure(d.TLS()))
	}
	switch secret := &d.Secret; {
	case secret.Credential != "":
		s.options = append(s.options, nats.UserCredentialBytes([]byte(secret.Credential)))
	case secret.User != "":
		s.options = append(s.options, nats.UserInfo(secret.User, secret.Password))
	case secret.Token != "":
		s.options = append(s.options, nats.Token(secret.Token))
	}
	return s
}

// connection returns the open connection, or connects. Concurrent callers share one attempt.
func (s *stream) connection(ctx context.Context) (jetstream.JetStream, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case r := <-s.dials.DoChan("", func() (any, error) { return s.connect() }):
		js, _ := r.Val.(jetstream.JetStream)
		return js, r.Err
	}
}

func (s *stream) connect() (jetstream.JetStream, error) {
	s.mu.Lock()
	js := s.js
	s.mu.Unlock()
	if js != nil && !js.Conn().IsClosed() {
		return js, nil
	}
	conn, err := nats.Connect(s.servers, s.options...)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.js, err = jetstream.New(conn); err != nil || s.closed {
		conn.Close()
	}
	return s.js, err
}

func (s *stream) send(ctx context.Context, id string, body []byte) error {
	js, err := s.connection(ctx)
	if err != nil {
		return fmt.Errorf("cannot connect to NATS: %w", err)
	}
	_, err = js.Publish(ctx, s.subject, body, jetstream.WithMsgID(id), jetstream.WithRetryAttempts(0))
	switch {
	case err == nil:
		return nil
	case errors.Is(err, jetstream.ErrNoStreamResponse):
		return fmt.Errorf("no JetStream stream stores the subject %s; create a stream for that subject", s.subject)
	case errors.Is(err, context.DeadlineExceeded):
		cause := js.Conn().LastError() // The server reports a missing permission only asynchronously.
		js.Conn().Close()              // The next attempt may reach a server that works.
		if cause == nil {
			return fmt.Errorf("JetStream did not acknowledge the event within %v; check that a stream stores the subject %s", sendTimeout, s.subject)
		}
		err = cause
	}
	return fmt.Errorf("cannot publish to the NATS subject %s: %w", s.subject, err)
}

// Close implements [sender].
func (s *stream) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed = true; s.js != nil {
		s.js.Conn().Close()
	}
	return nil
}
