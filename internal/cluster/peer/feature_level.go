package peer

import (
	"context"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/feature"
)

// The names in this file go with their last callers.

func (p *Peer) CheckLevel(context.Context, *layout.Snapshot, feature.Level) error { return nil }

func (p *Peer) CheckFinalize(context.Context, *layout.Snapshot, *status.Finalize) error { return nil }
func (p *Peer) Finalize(context.Context, *status.Finalize, string) error                { return nil }
func (p *Peer) Allows(feature.Level) bool                                               { return p.Layout() != nil }
func (p *Peer) Require(feature.Level, string) error                                     { return nil }
func (p *Peer) CanShare() bool                                                          { return true }
func (p *Peer) OldestProtocol() uint16                                                  { return 0 }
