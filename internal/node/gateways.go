package node

import (
	"context"
	"reflect"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// ChangeGateways calls the change function, and commits the result as the settings of the S3 gateways. If other
// settings are committed first, a storage node calls the function again, whereas a member outside the layout fails with
// PreconditionFailed.
func (n *Node) ChangeGateways(ctx context.Context, why string, change func(layout.Gateways) (layout.Gateways, error)) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	why = "node " + n.nameOf(n.self) + " " + why
	// Once a bucket has object lock, the keepers refuse a member outside the layout, so a storage node must make the
	// change for that member.
	if l := n.layout.Load(); l != nil && l.Node(n.self) == nil {
		next, err := change(l.Gateways)
		if err != nil {
			return err
		}
		return n.Peer().ChangeSetting(ctx, &status.ChangeRequest{Gateways: &status.GatewaysRequest{Was: l.Gateways, Next: next}, Why: why})
	}
	_, err := n.layouts.changeSetting(ctx, true, why, func(l *layout.Snapshot) (*layout.Layout, error) {
		next, err := change(l.Gateways)
		if err != nil {
			return nil, err
		}
		return l.WithGateways(next)
	})
	return err
}

// checkMayChangeGateways refuses a client's request to store the settings of the S3 gateways. An administrator could
// otherwise plant an authority whose private key the administrator knows.
func checkMayChangeGateways(from *mesh.Identity, q *status.ChangeRequest) error {
	if q.Gateways == nil || from.Who().Member {
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Msg: "only a node may store the settings of the S3 gateways",
		Fix: "start a node with --s3-name, or run foci s3-ca --replace",
	}
}

// setGateways serves the request of a member outside the layout to store the settings of the S3 gateways.
func (ls *layoutService) setGateways(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	return epochOf(ls.changeSetting(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
		if !reflect.DeepEqual(l.Gateways, q.Gateways.Was) && !reflect.DeepEqual(l.Gateways, q.Gateways.Next) {
			return nil, foci.Errorf(foci.PreconditionFailed, "another node has changed the settings of the S3 gateways; try again")
		}
		return l.WithGateways(q.Gateways.Next)
	}))
}

// dropS3Authority serves an administrator's request to discard the authority of the S3 gateways, which then create a
// new authority.
func (ls *layoutService) dropS3Authority(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	return epochOf(ls.changeSetting(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
		return l.WithGateways(layout.Gateways{Scheme: l.Gateways.Scheme})
	}))
}
