package client

import "github.com/foci-store/foci/internal/cluster/peer"

// These aliases let Client and Session embed their [peer.Options] under unexported names. A session always has the same
// options as its client.
type (
	clientScope  = peer.Scope[*Client]
	sessionScope = peer.Scope[*Session]
)

// clientView implements [peer.With] for a client.
func clientView(c *Client, o peer.Options) *Client {
	view := *c
	view.clientScope = peer.NewScope(o, clientView)
	return &view
}

// sessionView implements [peer.With] for a session.
func sessionView(s *Session, o peer.Options) *Session {
	view := *s
	view.client, view.sessionScope = clientView(s.client, o), peer.NewScope(o, sessionView)
	return &view
}

// watch returns the client's [peer.Watch], which may be nil.
func (c *Client) watch() *peer.Watch { return peer.OptionsOf(c).Watch }
