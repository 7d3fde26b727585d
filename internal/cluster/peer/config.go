package peer

import (
	"log/slog"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/membership"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Config describes a process in the mesh.
type Config struct {
	Mesh      mesh.Config     // without OnPeer, Logger and, for a member, Handler
	Addresses []route.Address // that this node advertises; none for a transport client
	Seeds     []route.Remote  // peers to contact first
	// Remembered are peers known from the last run, dialled while no link is up.
	Remembered []route.Remote
	// Remember is called from time to time with the known peers, if they have changed;
	// never concurrently. nil = peers are not remembered.
	Remember func([]route.Remote)
	Stay     bool        // keep links to the seeds only, not to every known node
	Tables   foci.Tables // to use, ranked; none = those of Addresses, or those in which Seeds answer, in their order

	Layout *layout.Holder // may hold a layout already; required
	// Adopted is called with each newer layout before it is used, so that a node can
	// persist it; if it fails, the layout is not used.
	Adopted func(*layout.Snapshot) error
	// Changed is called once the process works by another layout; nil: nothing is.
	Changed func()
	// Met is called when a link comes up. It must be quick. It may be nil.
	Met func(foci.NodeID)
	// Handlers serve the methods of a replica; nil = the process stores nothing.
	// Requests may arrive before New returns.
	Handlers []serve.Handler
	// Apart runs the handler of a slow method on a goroutine of its own, or fails the
	// request; nil = on the goroutine that reads the channel.
	Apart func(*mesh.Incoming, func(*mesh.Incoming))
	// Describe adds what the process stores to its status; nil = nothing.
	Describe func(*status.Node)
	// Task is that of [status.Source] for what the process stores; nil = it stores nothing.
	Task func(name string, start bool) (any, error)
	// Traces records the steps of traces; nil = a new one.
	Traces *status.Traces

	Stall   time.Duration // a leg without an answer for this long is stalled; 0 = 2 s
	Resends int           // of a stalled leg; 0 = 5
	MaxOps  int           // maximum of running operations; 0 = 65,536
	MaxHeld int64         // maximum of payload bytes that they hold; 0 = 256 MiB
	Linger  time.Duration // how long legs go on after their caller is answered; 0 = 2 s

	Logger *slog.Logger // nil = silent
}

// membership is the part of the configuration for package membership.
func (c *Config) membership() membership.Config {
	return membership.Config{
		Node: c.Mesh.Node, Incarnation: c.Mesh.Incarnation, Role: c.Mesh.Role, Auth: c.Mesh.Auth,
		Addresses: c.Addresses, Seeds: c.Seeds, Remembered: c.Remembered, Remember: c.Remember,
		Stay: c.Stay, Tables: c.Tables.List(), Layout: c.Layout, Adopted: c.Adopted, Changed: c.Changed,
		Wall: c.Mesh.Now, Logger: c.Logger,
	}
}

// rankTables completes the tables that each class prefers by those of this process, in
// their order: every class then returns to its best table after a failure.
func rankTables(classes *[foci.NumClasses]mesh.ClassConfig, own foci.Tables) {
	for class := range classes {
		ranked := slices.Clone(classes[class].Tables)
		listed := ranked.List()
		for _, alike := range own {
			rest := slices.DeleteFunc(slices.Clone(alike), func(t foci.Table) bool { return slices.Contains(listed, t) })
			if len(rest) > 0 {
				ranked = append(ranked, rest)
			}
		}
		classes[class].Tables = ranked
	}
}
