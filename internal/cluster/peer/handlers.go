package peer

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/pathfinder"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// handlers returns the handler table: Config.Handlers plus the handlers that
// every member has, even a member that stores nothing.
func (p *Peer) handlers() (*serve.Handlers, error) {
	own := p.cfg.Handlers
	if own == nil {
		own = serve.Refuse(foci.Errorf(foci.NotReady, "this member stores nothing"))
	}
	ofMembers := append(p.Members.Handlers(),
		serve.On(p.renewal.Serve),
		serve.On(p.Paths().Forward),
		serve.On(p.serveStatus),
	)
	return serve.New(p.cfg.Host.RunSlow, slices.Concat(own, serve.When(p.ready, ofMembers...), []serve.Handler{
		serve.On(func(in *mesh.Incoming, _ *wire.Ping) { in.Reply(nil, nil) }),
		serve.Unwrap(wire.MethodRelayed, func(in *mesh.Incoming) bool { return pathfinder.Unwrap(in, p.cfg.Mesh.Auth.Certificates()) }),
	})...)
}

// ready reports whether the peer can serve requests. It fails a request that arrives before New
// returns.
func (p *Peer) ready(in *mesh.Incoming) bool {
	if p.started.Load() {
		return true
	}
	in.Fail(&foci.Error{Kind: foci.Busy, Msg: "this process is starting", RetryAfter: 20 * time.Millisecond})
	return false
}
