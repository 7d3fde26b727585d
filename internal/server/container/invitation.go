package container

import (
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/invite"
)

// Invitation lets one machine join a cluster.
type Invitation struct {
	Address string    `json:"address"`
	Secret  string    `json:"secret"`
	Expires time.Time `json:"expires"`
	// IsLoopback reports that only processes on this machine can reach the address.
	IsLoopback bool `json:"-"`
}

// Invite returns an invitation by the running node that has the given directory. It sends no request and writes nothing.
func Invite(dir string, lifetime time.Duration) (*Invitation, error) {
	const fix = "run the command on a machine of the cluster, as root or as the node's user; give --dir if the node has another directory"
	keys, err := readKeys(dir)
	if err != nil || keys == nil {
		return nil, &foci.Error{Kind: foci.Denied, Where: filepath.Join(dir, credential.KeyFile), Msg: "the cluster key cannot be read", Err: vfs.Cause(err), Fix: fix}
	}
	if len(keys) > 1 {
		return nil, &foci.Error{Kind: foci.Denied, Msg: invite.RotationRefusal, Fix: "remove the second key with foci cluster-key retire, or join with --key"}
	}
	id, _, err := identity.LoadNewest(vfs.OS(), dir)
	if err != nil || id.Incarnation == 0 {
		return nil, &foci.Error{Kind: foci.NotReady, Where: dir, Msg: "no node has started with this directory", Err: err, Fix: "start the node first"}
	}
	address, err := addressOf(dir, id.Node)
	if err != nil {
		return nil, err
	}
	s := invite.New(keys[0], invite.Issuer{Node: id.Node, Incarnation: id.Incarnation}, time.Now().Add(lifetime))
	return &Invitation{Address: address.HostPort(), Secret: s.Text(), Expires: s.Expires(), IsLoopback: isLoopback(address.Host)}, nil
}

// addressOf returns the first address of the node in a directory. The layout may have an older address.
func addressOf(dir string, node foci.NodeID) (route.Address, error) {
	var state volumeState
	text, err := readOptional(filepath.Join(dir, stateFile))
	if err == nil && json.Unmarshal(text, &state) == nil && state.Addresses != "" {
		if state.Listen != "" {
			return route.Address{}, &foci.Error{
				Kind: foci.PreconditionFailed, Msg: "the node runs with --addr 0.0.0.0, but the machines of a cluster need fixed addresses",
				Fix: "restart the node with its fixed address in --addr, and run this command again",
			}
		}
		return route.ParseAddress(strings.Fields(state.Addresses)[0])
	}
	l, err := identity.LoadLayout(vfs.OS(), dir, identity.LayoutFile)
	if err != nil || l == nil || !slices.Contains(l.NodeIDs(), node) {
		return route.Address{}, &foci.Error{Kind: foci.NotReady, Where: dir, Msg: "the node is not a member of a cluster", Err: err, Fix: "run the command on a member"}
	}
	return l.Nodes[slices.Index(l.NodeIDs(), node)].Addrs[0], nil
}

// redeem exchanges the operator's secret for the cluster key. It stores the key at once, because the secret works only
// once.
func (n *Node) redeem(ctx context.Context, e *environment) error {
	var admission *invite.Admission
	err := retry(ctx, n.log, "waiting for the machine that "+e.term(envJoin)+" names", func() (err error) {
		admission, err = e.secret.RedeemAt(ctx, n.host.Network, e.seeds()[0])
		if foci.KindOf(err) == foci.Denied || err != nil && time.Now().After(e.secret.Expires()) {
			return fatal{err}
		}
		return err
	})
	if err != nil {
		return foci.Errorf(foci.KindOf(err), "cannot join %s: %w", e.join[0], err)
	}
	if e.cluster != "" && e.cluster != admission.Cluster {
		return foci.Errorf(foci.Invalid, "the secret belongs to cluster %s, not to %.80q: omit the cluster's name, and run foci invite again", admission.Cluster, e.cluster)
	}
	if err := n.vol.saveKeys(admission.Keys); err != nil {
		return err
	}
	return n.vol.update(func(s *volumeState) {
		s.Invitation, s.Cluster, s.Founded, s.Namesakes = e.secret.ID(), admission.Cluster, false, ""
	})
}
