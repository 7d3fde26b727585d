package keeper

import (
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// maxServers bounds the Raft membership: five keepers plus the servers that
// they replace.
const maxServers = 16

// serverID identifies a Raft server. A keeper gets a new ID with each new
// directory.
type serverID struct {
	node       foci.NodeID
	generation foci.Birth // disk generation of the directory
}

// String returns the text that Raft uses as both the ID and the address of the server.
func (s serverID) String() string { return s.node.String() + "/" + s.generation.String() }

func parseServerID[T ~string](text T) (serverID, error) {
	var s serverID
	node, generation, _ := strings.Cut(string(text), "/")
	if err := s.node.UnmarshalText([]byte(node)); err != nil {
		return serverID{}, err
	}
	if err := s.generation.UnmarshalText([]byte(generation)); err != nil {
		return serverID{}, err
	}
	return s, nil
}

func (s serverID) voter() raft.Server {
	return raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(s.String()), Address: raft.ServerAddress(s.String())}
}

// serversOf lists the servers of a configuration that belong to a node.
func serversOf(c raft.Configuration, node foci.NodeID) []raft.Server {
	return slices.DeleteFunc(slices.Clone(c.Servers), func(s raft.Server) bool {
		id, err := parseServerID(s.ID)
		return err != nil || id.node != node
	})
}

// appendServers encodes a Raft configuration. Raft's own encoding is not used
// on the wire, because its decoder panics on malformed input.
func appendServers(b []byte, c raft.Configuration) []byte {
	b = codec.AppendU32(b, uint32(len(c.Servers)))
	for _, s := range c.Servers {
		id, _ := parseServerID(s.ID) // cannot fail: every ID comes from serverID.String
		b = append(append(b, id.node[:]...), id.generation[:]...)
		b = codec.AppendBool(b, s.Suffrage == raft.Voter)
	}
	return b
}

// readServers decodes a Raft configuration. It treats a configuration without a voter as malformed.
func readServers(r *codec.Reader) raft.Configuration {
	var c raft.Configuration
	voters := 0
	for range r.Count(maxServers, 33) {
		var id serverID
		r.Fixed(id.node[:])
		r.Fixed(id.generation[:])
		s := id.voter()
		if r.Bool() {
			voters++
		} else {
			s.Suffrage = raft.Nonvoter
		}
		if slices.ContainsFunc(c.Servers, func(o raft.Server) bool { return o.ID == s.ID }) {
			r.Fail()
		}
		c.Servers = append(c.Servers, s)
	}
	if voters == 0 {
		r.Fail()
	}
	return c
}
