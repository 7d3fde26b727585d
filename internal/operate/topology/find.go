package topology

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// FindNode finds a node in the layout by its name or by a unique prefix of its ID.
func FindNode(l *LayoutStatus, text string) (*LayoutNode, error) {
	var found []*LayoutNode
	for i := range l.Nodes {
		n := &l.Nodes[i]
		if n.Name == text {
			return n, nil
		}
		if hasIDPrefix(n.ID.String(), text) {
			found = append(found, n)
		}
	}
	if len(found) == 1 {
		return found[0], nil
	}
	return nil, lookupError("node", text, len(found), "run foci layout show to list the nodes, or foci node add to add one")
}

// FindBackend finds a backend in the layout by a unique prefix of its ID. The backend may be vacant.
func FindBackend(l *LayoutStatus, text string) (*LayoutBackend, error) {
	var found []*LayoutBackend
	for _, b := range l.AllBackends() {
		if hasIDPrefix(b.ID.String(), text) {
			found = append(found, &b)
		}
	}
	if len(found) == 1 {
		return found[0], nil
	}
	return nil, lookupError("backend", text, len(found), "run foci backend ls to list the backends")
}

// hasIDPrefix reports whether text is a prefix of id, ignoring hyphens and the case of text.
func hasIDPrefix(id, text string) bool {
	plain := strings.ReplaceAll(text, "-", "")
	return plain != "" && strings.HasPrefix(strings.ReplaceAll(id, "-", ""), strings.ToLower(plain))
}

func lookupError(what, text string, found int, fix string) error {
	e := &foci.Error{Kind: foci.NotFound, Where: what + " " + foci.Clip(text), Msg: "is not in the layout", Fix: fix}
	if found > 1 {
		e.Kind, e.Msg, e.Fix = foci.Invalid, fmt.Sprintf("matches %d IDs", found), "give more digits of the ID"
	}
	return e
}

// BackendName formats a backend as its short ID and the name of its node.
func BackendName(l *LayoutStatus, id foci.BackendID) string {
	for _, b := range l.AllBackends() {
		if b.ID == id {
			return id.Short() + " (" + b.Name + ")"
		}
	}
	return id.Short() + " (new)"
}

// discoveryTimeout is how long the client waits to discover a new member.
const discoveryTimeout = 5 * time.Second

// discoveryInterval is how often the client looks for a new member.
const discoveryInterval = 100 * time.Millisecond

// findNewMember finds a member that is not in the layout yet, by its address or a prefix of its ID.
func findNewMember(ctx context.Context, cl *client.Client, l *LayoutStatus, text string) (*peer.Route, error) {
	for deadline := time.Now().Add(discoveryTimeout); ; {
		var found, others []peer.Route
		for _, r := range peer.Routes(cl) {
			switch known, _ := FindNode(l, r.ID.String()); {
			case !hasAddress(&r, text) && !hasIDPrefix(r.ID.String(), text):
				if known == nil && r.Role == foci.RoleData {
					others = append(others, r)
				}
			case known != nil:
				return nil, &foci.Error{Kind: foci.Conflict, Where: "node " + known.Name, Msg: "is in the layout already", Fix: "run foci backend add to give the node a backend"}
			case r.Role != foci.RoleData:
				return nil, &foci.Error{Kind: foci.Invalid, Where: "node " + r.ID.Short(), Msg: "runs with the role client, which stores nothing", Fix: "start the node with --role data"}
			default:
				found = append(found, r)
			}
		}
		if len(found) > 1 {
			found = preferResponding(ctx, cl, found)
		}
		switch {
		case len(found) == 1:
			return &found[0], nil
		case len(found) > 1:
			return nil, &foci.Error{Kind: foci.Invalid, Where: foci.Clip(text), Msg: fmt.Sprintf("matches %d new nodes", len(found)), Fix: "specify the address with its port, or the node ID"}
		case time.Now().After(deadline) || ctx.Err() != nil:
			return nil, notMemberError(text, others)
		}
		wait.For(ctx, discoveryInterval)
	}
}

// preferResponding drops the members that do not respond, unless none responds. The mesh remembers a member for a while after
// that member has stopped, and a reinstalled machine has a new ID at the same address.
func preferResponding(ctx context.Context, cl *client.Client, members []peer.Route) []peer.Route {
	guests, _ := peer.Guests(ctx, cl) // After an error, no member counts as responding.
	responding := slices.DeleteFunc(slices.Clone(members), func(r peer.Route) bool {
		return !slices.ContainsFunc(guests, func(g peer.NodeStatus) bool { return g.ID == r.ID && g.Up })
	})
	if len(responding) == 0 {
		return members
	}
	return responding
}

func notMemberError(text string, others []peer.Route) error {
	e := &foci.Error{Kind: foci.NotFound, Where: "node " + foci.Clip(text), Msg: "is not a member of the cluster", Fix: "start the node with foci serve --seed and the address of another node; see foci help node add"}
	for i, r := range others {
		if i == 0 {
			e.Msg += "; the members that can be added are at"
		}
		for _, addr := range r.Addrs {
			e.Msg += " " + addr.Addr
		}
	}
	return e
}

// hasAddress reports whether text matches one of a node's addresses, in full, as host:port, or as a
// host.
func hasAddress(r *peer.Route, text string) bool {
	for _, a := range r.Addrs {
		hostPort, _, _ := strings.CutLast(a.Addr, ":")
		host, _, err := net.SplitHostPort(hostPort)
		if text == a.Addr || text == hostPort || err == nil && text == host {
			return true
		}
	}
	return false
}
