package handshake

import (
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/testcodec"
	"github.com/foci-store/foci/internal/transport/frame"
)

func sampleHello() *Hello {
	return &Hello{
		Protocol: 1, Cluster: "home", Node: foci.NodeID{1}, Incarnation: 5, Role: foci.RoleData,
		Expect: foci.NodeID{2}, Class: foci.Bulk, Index: 2, Table: 7, Window: frame.DefWindow, Proof: []byte("x"),
	}
}

func sampleWelcome() *Welcome {
	return &Welcome{
		Protocol: 1, Cluster: "home", Node: foci.NodeID{1}, Incarnation: 5, Role: foci.RoleData, Table: 7,
		Window: frame.DefWindow, Streams: 4096, Proof: []byte("x"),
	}
}

func TestHelloTruncated(t *testing.T) {
	for _, m := range []codec.Message{sampleHello(), sampleWelcome()} {
		b := m.Append(nil)
		if len(b) > frame.MaxHello {
			t.Fatalf("%d bytes", len(b))
		}
		if err := codec.Unmarshal(b, m); err != nil {
			t.Fatal(err)
		}
		for n := range len(b) - 1 { // the last byte was appended later
			if err := codec.Unmarshal(b[:n], m); err == nil {
				t.Fatalf("%T accepted with %d of %d bytes", m, n, len(b))
			}
		}
	}
}

// A node up to release 0.8.0 sends no cause, and its remedy names no side.
func TestRefusalOfAnOldNodeSaysWhichSideToUpgrade(t *testing.T) {
	e := New(Config{Role: foci.RoleTransport, Protocol: wire.Protocol, Window: frame.DefWindow})
	ours, theirs := net.Pipe()
	go func() {
		_, _, _ = ReadFrame(theirs)
		_ = refuse(theirs, foci.Errorf(foci.Protocol, "the dialling side speaks protocol 11 to 11, node 1 speaks 1 to 10"))
		_ = theirs.Close()
	}()
	_, err := e.Dial(ours, Target{})
	if !errors.Is(err, frame.ErrOtherProtocol) || !strings.Contains(err.Error(), "upgrade the node") {
		t.Errorf("got %v, want the advice to upgrade the node", err)
	}
}

// FuzzHello: a hello or welcome is refused, or says the same when encoded again.
func FuzzHello(f *testing.F) {
	f.Add(true, sampleHello().Append(nil))
	f.Add(false, sampleWelcome().Append(nil))
	f.Fuzz(func(t *testing.T, hello bool, b []byte) {
		if hello {
			testcodec.Stable(t, b, new(Hello), new(Hello))
		} else {
			testcodec.Stable(t, b, new(Welcome), new(Welcome))
		}
	})
}
