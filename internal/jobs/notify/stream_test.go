package notify

import (
	"context"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

func TestStream(t *testing.T) {
	t.Parallel()
	server := process.StartNATS(t, "--user", "foci", "--pass", "right password")
	ctx, cancel := context.WithTimeout(t.Context(), patience) // Without a deadline, the library waits only five seconds.
	defer cancel()
	open := func(password string) *stream {
		s := newStream(&destination.Opened{
			Destination: destination.Destination{Address: server.URL, Subject: "foci.events"},
			Secret:      destination.Secret{User: "foci", Password: password},
		})
		t.Cleanup(func() { _ = s.Close() })
		return s
	}
	// Both sides limit the handshake to a few seconds, so each step that connects is repeated, as the runner does.
	var err error
	testwait.Until(t, patience, "a rejected login", func() error {
		err = open("wrong password").send(ctx, "1", nil)
		return lacking(err, "Authorization")
	})
	if strings.Contains(err.Error(), "wrong password") {
		t.Errorf("the error shows the password: %v", err)
	}

	s := open("right password")
	testwait.Until(t, patience, "a missing stream", func() error { return lacking(s.send(ctx, "1", []byte("first")), "create a stream") })
	_, err = s.js.CreateStream(ctx, jetstream.StreamConfig{Name: "events", Subjects: []string{"foci.events"}})
	check(t, err)
	check(t, s.send(ctx, "1", []byte("first")))
	check(t, s.send(ctx, "1", []byte("first")))

	server.Kill()
	wantError(t, s.send(ctx, "2", []byte("second")), "NATS")
	server.Start()
	testwait.Until(t, patience, "the sender to reconnect", func() error { return s.send(ctx, "2", []byte("second")) })
	stored, err := s.js.Stream(ctx, "events")
	check(t, err)
	if n := stored.CachedInfo().State.Msgs; n != 2 {
		t.Errorf("the stream has %d messages, want one for each of the 2 IDs", n)
	}
}
