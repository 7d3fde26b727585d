package node

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// This file keeps processes of older releases away from records and buckets that they cannot handle.

// errOldBackup refuses a backup by that release. It would save the reference records at other moments than
// the heads, so a restored copy could lack its claim, and lose its chunks when the source is deleted.
var errOldBackup = &foci.Error{
	Kind: foci.Invalid, Msg: "the cluster may hold versions and shared copies, which this client's release cannot back up", Fix: "upgrade the client",
}

// errOldFileSystemBackup refuses a backup by a release without file systems. It would copy a file system
// while the mounts change it, and a restore would turn the file system into an ordinary bucket.
var errOldFileSystemBackup = &foci.Error{
	Kind: foci.Invalid, Msg: "the cluster holds a file system, which this client's release cannot back up", Fix: "upgrade the client",
}

// errOldProtectedBackup refuses a backup by a release without encryption and object lock. It would write
// encrypted objects to the backup in plain text, and would lose the locks.
var errOldProtectedBackup = &foci.Error{
	Kind: foci.Invalid, Msg: "the cluster may use encryption or object lock, which this client's release cannot back up", Fix: "upgrade the client",
}

// errOldRegroupBackup refuses a backup or restore by a release that cannot change groups. That release might choose
// source groups that all lack an acknowledged write.
var errOldRegroupBackup = &foci.Error{
	Kind: foci.Invalid, Msg: "a change of groups is running, during which this client's release cannot back up or restore",
	Fix: "upgrade the client, or wait until the change has finished",
}

// checkOldBackup fails if the requester's release could not make a complete backup. The layout may be nil.
func checkOldBackup(in *mesh.Incoming, l *layout.Snapshot) error {
	switch {
	case l != nil && l.Allows(feature.ObjectModel) && wire.PredatesObjectModel(in.From.Protocol):
		return errOldBackup
	case l != nil && wire.PredatesFileSystems(in.From.Protocol) && l.HasFileSystems():
		return errOldFileSystemBackup
	case l != nil && l.Allows(feature.Protection) && wire.PredatesProtection(in.From.Protocol):
		return errOldProtectedBackup
	case l != nil && l.Regroup != nil && predatesRegroup(in):
		return errOldRegroupBackup
	case l != nil && predatesFormat2(in):
		for bucket := range l.Buckets {
			if err := checkFileSystemFormat(in, l, bucket); err != nil {
				return err
			}
		}
	}
	return checkOldCompressedBackup(in, l)
}

// predatesFormat2 reports whether the requester's release knows only file systems of format 1.
func predatesFormat2(in *mesh.Incoming) bool {
	return feature.OfPeer(in.From.Protocol) < feature.Recovery
}

// checkFileSystemFormat fails if the bucket has erasure coding, compression or a file system format that the requester does not know. A running
// mount of 0.4.0 does not notice a new format, and would delete the data of snapshots. The error has the kind Denied,
// because such a mount retries other errors forever.
//
// Load the layout after the request's epoch has been validated.
func checkFileSystemFormat(in *mesh.Incoming, l *layout.Snapshot, bucket string) error {
	var problem string
	switch {
	case !predatesFormat2(in):
		return checkOldCompressedMount(in, l, bucket)
	case l.Buckets[bucket].FileSystemFormat != 0:
		problem = "file system " + bucket + " has format 2"
	case l.SchemeOf(bucket) != nil:
		problem = "bucket " + bucket + " has erasure coding"
	default:
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Msg: problem + ", which this client's release cannot use",
		Fix: "upgrade the client to " + feature.Recovery.Info().Release + " or later",
	}
}

// refusesOldMount applies checkFileSystemFormat and checkOldExportUse to a request for one object, and reports whether it
// has failed the request.
func (e *env) refusesOldMount(in *mesh.Incoming, s *wire.Scope, id foci.ID) bool {
	if !predatesCompression(in) {
		return false
	}
	err := checkOldExportUse(in, e.layout.Load(), s.UnverifiedBucket())
	if err == nil {
		bucket, _ := s.Within(id) // Every release with mounts sends the object's name.
		err = checkFileSystemFormat(in, e.layout.Load(), bucket)
	}
	if err != nil {
		in.Fail(err)
	}
	return err != nil
}

// predatesRegroup reports whether the requester's release knows nothing about changes of groups. Such a requester
// assumes that every proposer has seen a record that half of the groups hold, even while the bucket is unsettled.
func predatesRegroup(in *mesh.Incoming) bool { return predatesFormat2(in) }

// trustsHeld reports whether the sender of a record can have set [wire.Store.Held] correctly. The group that has just
// joined trusts every sender: it lacks the record, so the holders are a quorum of the previous groups.
func trustsHeld(in *mesh.Incoming, l *layout.Snapshot, m *wire.Store) bool {
	stepped := l.Unsettled(m.Record.Name.Bucket)
	return stepped == 0 || stepped == m.Group || !predatesRegroup(in)
}

var errOldDoubt = &foci.Error{
	Kind: foci.Busy, Msg: "the bucket's groups are changing, and this client's release cannot confirm the object's content until the next step",
	Fix: "try again, or upgrade the client", RetryAfter: 100 * time.Millisecond,
}

// checkOldDoubt fails if the content that starts at base is in doubt, and the requester would accept the content
// after too few other replicas have confirmed it.
func (e *env) checkOldDoubt(in *mesh.Incoming, s *wire.Scope, p *wire.Promises, base foci.Version) error {
	if !p.IsUnconfirmed(base) || !predatesRegroup(in) {
		return nil
	}
	l := e.layout.Load()
	if l.Regroup != nil && l.Regroup.Unsettled() != 0 && (!s.Named() || l.RegroupOf(s.UnverifiedBucket()) != nil) {
		return errOldDoubt
	}
	return nil
}

// checkOldPage fails if the requester's read repair could count a record that a merge has stored against a promise.
// See [quorum.MayListForced].
func (e *env) checkOldPage(in *mesh.Incoming, b *store.Backend, m *wire.Fetch, page *wire.FetchReply) error {
	if !predatesRegroup(in) || len(page.Entries) == 0 || !quorum.IsRepairPage(m) {
		return nil
	}
	// If the request has become stale, a step may have ended while the page was read.
	if l := e.layout.Load(); l.Regrouped == 0 || !l.InStep(page.Name.Bucket) && m.Epoch >= l.OwnedSince(m.ID.Prefix()) {
		return nil
	}
	state, err := b.ReplicaState(m.ID)
	if p := b.Promises().Of(m.ID, &state); err == nil && quorum.MayListForced(m.From, state.Base, &p) {
		return errOldDoubt
	}
	return err
}

// isNewOp reports whether release 0.3.0 does not know the operation.
func isNewOp(op record.Op) bool { return op.IsVersioned() || op.IsFact() }

// checkState fails if the requester could not decode a replica state.
func checkState(in *mesh.Incoming, s *record.ReplicaState) error {
	if isNewOp(s.BaseOp) && wire.PredatesObjectModel(in.From.Protocol) {
		return versionset.ErrOldClient
	}
	return nil
}

// checkEntries fails if the requester could not decode one of the log entries.
func checkEntries(in *mesh.Incoming, entries []wire.FetchedEntry) error {
	if wire.PredatesObjectModel(in.From.Protocol) && slices.ContainsFunc(entries, func(e wire.FetchedEntry) bool { return isNewOp(e.Op) }) {
		return versionset.ErrOldClient
	}
	return nil
}

// checkOldForm fails if the requester could not decode the description of a shard or stub. Only a request for a replica's
// stored form gets such a description. The error has the kind Denied, because a client reports other refusals as an outage.
func checkOldForm(in *mesh.Incoming, s record.Shard) error {
	if !s.IsWide() || feature.OfPeer(in.From.Protocol) >= feature.Capacity {
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Msg: "the object has erasure code " + s.Code.String() + ", whose shards this client's release cannot check",
		Fix: "upgrade the client to " + feature.Capacity.Info().Release + " or later",
	}
}

// checkListed fails if the requester could not decode the state of one of the keys.
func checkListed(in *mesh.Incoming, keys []wire.Listed) error {
	for i := range keys {
		if err := checkState(in, &keys[i].ReplicaState); err != nil {
			return err
		}
	}
	return nil
}

// predatesAssurance reports whether a peer with the given protocol lacks the features of [feature.Assurance].
func predatesAssurance(protocol uint16) bool { return feature.OfPeer(protocol) < feature.Assurance }

// hasOldPeers reports whether a connected process counts complete groups instead of token ranges.
func (e *env) hasOldPeers() bool {
	p := e.peer.Load()
	return p != nil && predatesAssurance(p.OldestProtocol())
}
