package node

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// placesEvery is the interval at which the first keeper checks the keepers' places while the layout is unchanged. A node
// can restart on another machine without a change of the layout.
const placesEvery = 30 * time.Second

// spreadKeepers replaces keepers that share a machine or a zone. Only the first keeper does this work.
func (ls *layoutService) spreadKeepers(ctx context.Context) {
	var checked foci.Epoch
	var checkedAt time.Time
	for ls.cfg.Place.Machine != "" && wait.For(ctx, maintainEvery) {
		l := ls.layout.Load()
		if l == nil || l.KeeperIDs()[0] != ls.self || l.Epoch == checked && time.Since(checkedAt) < placesEvery {
			continue
		}
		if err := ls.replaceCrowdedKeeper(ctx, l); err != nil {
			ls.log.Debug("the keepers cannot be spread over the machines yet", "err", err)
			continue
		}
		checked, checkedAt = l.Epoch, time.Now()
	}
}

// replaceCrowdedKeeper replaces one keeper if that spreads the keepers over more machines or zones.
func (ls *layoutService) replaceCrowdedKeeper(ctx context.Context, l *layout.Snapshot) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	keepers, p := l.KeeperIDs(), ls.peer.Load()
	if len(keepers) == len(l.Nodes) {
		return nil
	}
	if machines, zones := p.Places(ctx, keepers).Crowding(keepers); machines+zones == 0 {
		return nil
	}
	places := p.Places(ctx, l.NodeIDs())
	if l.SpreadKeepers(places) == nil {
		return nil
	}
	for _, k := range ls.keeper.Load().Status(ctx).Keepers {
		if !k.Up || !k.Joined {
			return foci.Errorf(foci.NotReady, "a keeper is down or is still joining")
		}
	}
	_, err := ls.changeLayout(ctx, true, "a keeper moves to another machine or zone", func(now *layout.Snapshot) (*layout.Layout, error) {
		if !slices.Equal(now.KeeperIDs(), keepers) {
			return nil, foci.Errorf(foci.NotReady, "the keepers have changed")
		}
		return now.EditKeepers().Spread(places)
	})
	return err
}
