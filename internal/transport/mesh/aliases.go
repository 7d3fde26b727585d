package mesh

import (
	"github.com/foci-store/foci/internal/transport/frame"
	"github.com/foci-store/foci/internal/transport/handshake"
	"github.com/foci-store/foci/internal/transport/stream"
)

// Aliases for the types of the lower-level transport packages.
type (
	Request     = stream.Request
	Reply       = stream.Reply
	Incoming    = stream.Incoming
	Body        = stream.Body
	CopyTo      = stream.CopyTo
	Source      = stream.Source
	Handler     = stream.Handler
	HandlerFunc = stream.HandlerFunc
	Identity    = handshake.Identity
	PeerError   = frame.PeerError
)

// ErrSelf reports that a process has dialled itself.
var ErrSelf = handshake.ErrSelf
