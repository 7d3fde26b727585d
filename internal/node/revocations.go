package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/transport/auth"
)

// denyFileBackoff sets the interval between checks for new clients in the deny file. The interval grows while the cluster
// refuses to store those clients, because the audit log records each attempt.
var denyFileBackoff = backoff.Policy{First: 5 * time.Second, Max: 5 * time.Minute}

// enforceRevocations makes the node refuse the clients that a layout revokes. The mesh closes their open channels. The
// caller holds backendSet.joining, unless the node is starting.
func (e *env) enforceRevocations(l *layout.Layout) {
	if !e.cfg.Auth.Certificates().SetRevoked(l.Revocations.Entries()) {
		return
	}
	wait.Signal(e.revocationsChanged)
}

// RevocationsChanged returns a channel that gets a value when the cluster's revocations have changed. The channel is for
// one receiver.
func (n *Node) RevocationsChanged() <-chan struct{} { return n.revocationsChanged }

// Revocations returns the sorted entries that the cluster has revoked.
func (n *Node) Revocations() []string { return n.cfg.Auth.Certificates().RevokedEntries() }

// changeRevocations serves an administrator's request to add or lift revocations.
func (ls *layoutService) changeRevocations(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	r := q.Revocations
	if len(r.Lift) > 0 && (len(r.Add) > 0 || r.File != "") {
		return nil, foci.Errorf(foci.Invalid, "lifting a revocation cannot be combined with adding one")
	}
	change := ls.revoke
	if len(r.Lift) > 0 {
		change = ls.lift
	}
	return epochOf(ls.changeSetting(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) { return change(l.Layout, r) }))
}

func (ls *layoutService) revoke(l *layout.Layout, r *status.RevocationRequest) (*layout.Layout, error) {
	if ls.cfg.Auth == nil {
		return nil, &foci.Error{
			Kind: foci.Invalid, Msg: "the cluster has no authentication, so a revocation would have no effect",
			Fix: "give the nodes a cluster key",
		}
	}
	var added []layout.Revocation
	for _, line := range r.Add {
		entry, err := auth.ParseEntry(line)
		if err != nil {
			return nil, err
		}
		added = append(added, layout.Revocation{Entry: entry, Time: time.Now().UTC(), File: r.File})
	}
	return l.Revoke(added...)
}

// lift ignores the entries that l lacks, so that a request can be repeated after an unknown outcome.
func (ls *layoutService) lift(l *layout.Layout, r *status.RevocationRequest) (*layout.Layout, error) {
	keys, name := ls.cfg.Auth.Keys(), ls.nameOf(ls.self)
	if keys == nil { // This kind of error makes the client ask another node.
		return nil, &foci.Error{
			Kind: foci.NotReady, Msg: "node " + name + " has no cluster key, so it cannot lift a revocation", Fix: "set key in the node's foci.toml",
		}
	}
	inFile := ls.cfg.Auth.Certificates().FileEntries()
	for entry, proof := range r.Lift {
		stored, isStored := l.Revocations.Find(entry)
		if isStored && !keys.AcceptsLift(entry, stored.Time, proof, time.Now()) {
			return nil, &foci.Error{
				Kind: foci.Denied, Where: entry, Msg: "only the cluster key lifts a revocation, and the request was not made with that key",
				Fix: "give a node's cluster.key with --key",
			}
		}
		if _, isInFile := slices.BinarySearch(inFile, entry); isInFile {
			return nil, &foci.Error{
				Kind: foci.PreconditionFailed, Where: entry, Msg: "the deny file of node " + name + " has this line, so the revocation would return",
				Fix: "delete the line from the deny files of all nodes first",
			}
		}
	}
	return l.Lift(slices.Collect(maps.Keys(r.Lift))...)
}

// storeDenyFile adds the clients in the node's deny file to the cluster's revocations, until ctx ends. The file alone
// is not enough: it is lost if the system disk fails, and the deny files of other nodes may lack its lines.
func (e *env) storeDenyFile(ctx context.Context) {
	if e.cfg.Auth == nil {
		return
	}
	log, failures := event.Of(e.log, event.Certificate), 0
	for ok := true; ok; ok = wait.For(ctx, denyFileBackoff.Delay(failures)) {
		l := e.layout.Load() // Load the layout before the file, or a line that was just deleted and lifted could return.
		if l == nil {
			continue
		}
		q := status.RevocationRequest{Add: slices.DeleteFunc(e.cfg.Auth.Certificates().FileEntries(), func(entry string) bool {
			_, isStored := l.Revocations.Find(entry)
			return isStored
		})}
		if len(q.Add) == 0 {
			failures = 0
			continue
		}
		q.File = e.nameOf(e.self)
		err := e.peer.Load().ChangeRevocations(ctx, &q, "the deny file of node "+q.File+" revokes clients")
		switch {
		case err == nil:
			failures = 0
			log.Info("the cluster has stored revocations for the clients that this node's deny file lists", "entries", len(q.Add))
		case ctx.Err() == nil:
			failures++
			log.Warn("the clients in this node's deny file cannot be stored in the cluster yet; the node denies them and keeps trying", "err", err)
		}
	}
}
