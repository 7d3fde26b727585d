package mesh

import (
	"errors"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/frame"
)

func TestOtherProtocolIsRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nd := startNode(t, 1)
		for protocol, remedy := range map[uint16]string{wire.Protocol - 1: "upgrade the connecting program", wire.Protocol + 1: "upgrade node"} {
			cl := startClient(t, func(c *Config) { c.Protocol = protocol })
			_, err := cl.Dial(testContext(t), addrOf(nd.addr), false)
			if foci.KindOf(err) != foci.Protocol || !errors.Is(err, frame.ErrOtherProtocol) || !strings.Contains(err.Error(), remedy) {
				t.Errorf("protocol %d: got %v, want a refusal with %q", protocol, err, remedy)
			}
		}
		alive(t, nd)
	})
}

// Release 0.8.0 offers the protocols 1 to 10. The node must not need the rest of the hello to explain its refusal.
func TestRangeOfOldProtocolsIsRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nd := startNode(t, 1)
		r := rawDial(t, nd.addr)
		r.send(frame.Header{Type: frame.Hello}, codec.AppendU16(codec.AppendU16(nil, 1), 10))
		h, b := r.next()
		err := frame.DecodeError(foci.NodeID{}, b)
		if h.Type != frame.Refuse || !strings.Contains(err.Error(), "the connecting program speaks protocol 10") {
			t.Errorf("got a frame of type %d with %v", h.Type, err)
		}
		r.ended()
		alive(t, nd)
	})
}
