package node

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/quota"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// This file runs the machines of package objectlock for a replica.

const (
	maxLockChecks    = 2048            // concurrent operations on lock records, divided among principals
	lockCheckTimeout = 8 * time.Second // short enough for a client to try each of three replicas
)

var errNodeOwned = &foci.Error{
	Kind: foci.Denied, Msg: "this bucket protects locked versions, and only storage nodes may change it", Fix: "leave the bucket as it is", Err: foci.Cause(foci.ErrLocked),
}

// isStorageNode reports whether a request comes from a node of the layout. A member that stores nothing,
// such as a separate S3 gateway, has all rights but is not a storage node.
func isStorageNode(l *layout.Snapshot, from *mesh.Identity) bool {
	return from.Role == foci.RoleData && l.Node(from.Node) != nil
}

// guardAndStore stores a complete record and responds. In a bucket with object lock, the node first checks that the
// locks allow the record. That check waits for other nodes. A node's own gateway has the node's identity, so that
// identity alone does not exempt a write from the check. Storage nodes mark the exempt writes: repairs, the shards of a
// chunk that [replicaService.spread] has checked, and the records for which the sending node vouches.
func (rs *replicaService) guardAndStore(in *mesh.Incoming, m *wire.Store) {
	l, r := rs.layout.Load(), &m.Record
	m.Vouched = objectlock.IsVouched(m, m.Vouched && isStorageNode(l, &in.From))
	switch locked := l.IsLocked(r.Name.Bucket); {
	case l.IsNodeOwned(r.Name.Bucket) && !isStorageNode(l, &in.From):
		in.Fail(errNodeOwned)
	case !locked && m.Lock != record.Lock{}:
		in.Fail(wire.NoObjectLockError(r.Name.Bucket))
	case !locked, (m.Repair || !r.Shard.IsFull()) && isStorageNode(l, &in.From):
		rs.admitAndStore(in, m)
	case m.Vouched && objectlock.IsFullyVouched(r):
		rs.storeGuarded(in, m, objectlock.Statements(r))
	default:
		rs.withLockSlot(in, &m.Target, r.ID, func(b *store.Backend) {
			statements := unknownStatements(b, r)
			if err := rs.admitLocked(b, m, statements, l.Buckets[r.Name.Bucket].ObjectLock, in.From.Rights.Allows(rights.Admin, "")); err != nil {
				in.Fail(err)
				return
			}
			rs.storeGuarded(in, m, statements)
		})
	}
}

// unknownStatements returns the statements of a record that would change the version set of b.
func unknownStatements(b *store.Backend, r *record.Record) []objectlock.Statement {
	return slices.DeleteFunc(objectlock.Statements(r), func(s objectlock.Statement) bool {
		set, err := b.VersionFacts(r.ID, s.ID)
		return err == nil && objectlock.IsKnown(s, &set)
	})
}

// storeGuarded stores a record that object lock allows, and responds. It audits the erasures among the given statements.
func (rs *replicaService) storeGuarded(in *mesh.Incoming, m *wire.Store, statements []objectlock.Statement) {
	for _, s := range statements {
		if m.Bypass && s.At.IsZero() {
			rs.auditLock(in, "lock.bypass", m.Record.Name, s.ID, nil, nil)
		}
	}
	rs.admitAndStore(in, m)
}

// vouch is the [quorum.Voucher] of the clients in this process, such as the S3 gateway.
func (rs *replicaService) vouch(cfg quorum.Config, r *record.Record) quorum.Check {
	l := rs.layout.Load()
	if rs.cfg.Role != foci.RoleData || l.Node(rs.self) == nil || !l.IsLocked(r.Name.Bucket) {
		return nil
	}
	return objectlock.NewVouch(cfg, r, l.Buckets[r.Name.Bucket].ObjectLock, lockKeys{rs.keys})
}

// passesTrial returns the value of [wire.PrepareReply.PassedTrial] for a new version.
func (rs *replicaService) passesTrial(in *mesh.Incoming, b *store.Backend, m *wire.Prepare, bucket string) bool {
	if l := rs.layout.Load(); l.Epoch != m.Epoch || !isStorageNode(l, &in.From) {
		return false
	}
	entry := record.Entry{Op: record.OpVersion, Version: m.Ballot, Size: m.Trial.Size, Manifest: m.Trial.Manifest}
	trial := wire.Store{Target: m.Target, Adds: true, Record: record.Record{Entry: entry, ID: m.ID, Name: foci.Name{Bucket: bucket}}}
	return b.HasSpaceFor(m.Trial.Length) && rs.checkQuota(b, &trial) == nil
}

// withLockSlot runs f on its own goroutine, or fails the request.
func (rs *replicaService) withLockSlot(in *mesh.Incoming, t *wire.Target, id foci.ID, f func(*store.Backend)) {
	b := rs.quorumBackend(in, t, &id)
	if b == nil || rs.peerOrFail(in) == nil {
		return
	}
	slot, err := rs.lockChecks.take(in.From.Who())
	if err != nil {
		in.Fail(err)
		return
	}
	rs.tasks.Go(func() {
		defer rs.lockChecks.release(slot)
		growStack(0)
		f(b)
	})
}

// admitLocked returns an error if object lock forbids storing a record on b. The unknown argument is the result of [unknownStatements].
func (rs *replicaService) admitLocked(b *store.Backend, m *wire.Store, unknown []objectlock.Statement, setting record.BucketLock, admin bool) (err error) {
	r := &m.Record
	a := objectlock.Admission{Store: m, Setting: setting, Statements: unknown, Admin: admin, Maximum: rs.maxRetention(r.Name.Bucket), Keys: lockKeys{rs.keys}}
	if r.Op.IsVersioned() && !m.Repair {
		if a.NullID, err = b.NullID(r.ID); err != nil {
			return err
		}
	}
	if m.Vouched && !a.NeedsCheck() {
		return nil
	}
	if err := rs.checkRoom(b, m); err != nil {
		return err
	}
	class := foci.Reg
	if objectlock.FreesChunk(r) {
		class = foci.Recovery
	}
	_, err = rs.runLock(r.Name.Bucket, r.ID, class, func(cfg quorum.Config) *objectlock.Machine {
		return objectlock.NewAdmit(cfg, a)
	})
	switch kind := foci.KindOf(err); {
	case err == nil, kind == foci.Denied, kind == foci.Outbid, kind == foci.Busy, kind == foci.Conflict, errors.Is(err, keyring.ErrMissing), errors.Is(err, objectlock.ErrDeleted):
		return err
	case kind == foci.OutcomeUnknown: // The version may be released, so the client must not report a refusal.
		return err
	}
	// The lock record may have changed, but the client's record is certainly not stored. Busy tells the client
	// that its write had no effect.
	return &foci.Error{Kind: foci.Busy, Msg: "cannot check the object lock: " + err.Error(), RetryAfter: 100 * time.Millisecond}
}

func (rs *replicaService) maxRetention(bucket string) objectlock.Maximum {
	return objectlock.Maximum(rs.layout.Load().PrefixQuotas.MaxRetentionDays(bucket))
}

// checkRoom fails if the quota or the disk would refuse a new version. It runs before the version gets a lock record.
// Lock records stay for days or until their locks end, and may use the space that is reserved for deletions.
func (rs *replicaService) checkRoom(b *store.Backend, m *wire.Store) error {
	r := &m.Record
	if m.Repair || r.Op != record.OpVersion || m.Effect() != record.Adds {
		return nil
	}
	if err := rs.checkQuota(b, m); err != nil {
		return err
	}
	err := b.CheckSpace(m)
	if err == nil {
		return nil
	}
	// A refusal states that the record is not stored, which is false for a resent record.
	if have, herr := b.Have(r.ID, r.Version, r.Hash, record.AnyForm); herr != nil || have != wire.HaveNo {
		return herr
	}
	return err
}

// checkQuota fails if a quota would refuse a record. It reserves nothing.
func (rs *replicaService) checkQuota(b *store.Backend, m *wire.Store) error {
	ticket, err := rs.quotas.admit(b, m, admission{isTrial: true})
	if err == quota.ErrOutdated {
		rs.quotas.await(b.ID(), m.Record.Name.Bucket)
		ticket, err = rs.quotas.admit(b, m, admission{isTrial: true, hasWaited: true})
	}
	ticket.end()
	return err
}

// lockKeys implements [objectlock.Keys].
type lockKeys struct{ ring *keyring.Ring }

func (k lockKeys) CurrentID(name string) (objectlock.KeyID, error) {
	id, _, err := k.ring.Current(name)
	return objectlock.KeyID(id), err
}

func (k lockKeys) Secret(id objectlock.KeyID) ([]byte, error) {
	key, err := k.ring.ByID(keyring.ID(id))
	if err != nil {
		return nil, err
	}
	return key.Bytes(), nil
}

func (rs *replicaService) runLock(bucket string, id foci.ID, class foci.Class, build func(quorum.Config) *objectlock.Machine) (objectlock.Record, error) {
	p := rs.peer.Load()
	cfg, err := p.Config(bucket, id, foci.Quorum, p.Now()+lockCheckTimeout)
	if err != nil {
		return objectlock.Record{}, err
	}
	m := build(cfg)
	p.RunAndWait(rs.running, m, peer.Op{ID: id, Bucket: bucket, Class: class, Deadline: cfg.Deadline})
	return m.Result()
}

// objectLock serves a request to read or change the lock of a version.
func (rs *replicaService) objectLock(in *mesh.Incoming, m *wire.ObjectLock) {
	rs.traceArrival(in, &m.Target)
	rs.withLockSlot(in, &m.Target, m.About(), func(*store.Backend) {
		rec, err := rs.applyLock(m, in.From.Rights)
		switch {
		case err != nil && foci.KindOf(err) == foci.PreconditionFailed: // the client repeats the request
		case m.Action == wire.SetRetention && m.Bypass:
			rs.auditLock(in, "lock.bypass", m.Name, m.Version, map[string]any{"mode": m.Lock.Mode, "retain_until": m.Lock.Date()}, err)
		case m.Action == wire.SetLegalHold && m.Lock.Hold == record.HoldOff:
			rs.auditLock(in, "lock.hold.lift", m.Name, m.Version, nil, err)
		}
		if err != nil && foci.KindOf(err) == foci.NoQuorum && rs.running.Err() != nil {
			err = foci.Errorf(foci.NotReady, "this node is stopping") // Another replica may still have a quorum.
		}
		if err != nil {
			in.Fail(err)
			return
		}
		reply := wire.ObjectLockReply{Epoch: m.Epoch, Lock: rec.Lock, Revision: rec.Revision}
		in.Reply(reply.Append(nil), nil)
	})
}

func (rs *replicaService) applyLock(m *wire.ObjectLock, may rights.Rights) (none objectlock.Record, err error) {
	bucket := m.Name.Bucket
	switch setting := rs.layout.Load().Buckets[bucket].ObjectLock; {
	case m.Name.Validate() != nil || m.Version.IsZero():
		return none, foci.Errorf(foci.Invalid, "the request does not name a version of an object")
	case !setting.Enabled:
		return none, wire.NoObjectLockError(bucket)
	case m.Action == wire.ReadLock:
		return rs.runLock(bucket, m.About(), foci.Reg, func(cfg quorum.Config) *objectlock.Machine { return objectlock.NewRead(cfg, m.Name, m.Version) })
	case m.Action == wire.CheckDeletion:
		return rs.runLock(bucket, m.About(), foci.Reg, func(cfg quorum.Config) *objectlock.Machine {
			return objectlock.NewCheckDeletion(cfg, m.Name, m.Version, m.Bypass && may.Allows(rights.Admin, ""))
		})
	case !may.Allows(rights.Write, bucket):
		return none, &foci.Error{Kind: foci.Denied, Msg: "changing a lock requires the right to write to bucket " + bucket, Fix: "use a credential with the right " + bucket + "=rw"}
	case setting.Pending:
		return none, objectlock.ErrPending
	}
	return rs.runLock(bucket, m.About(), foci.Reg, func(cfg quorum.Config) *objectlock.Machine {
		degraded := slices.ContainsFunc(cfg.Plan.Groups, func(g foci.Group) bool { return !rs.peer.Load().Reachable(g, m.About()) })
		return objectlock.NewChange(cfg, objectlock.Change{
			ObjectLock: m, Admin: may.Allows(rights.Admin, ""), Maximum: rs.maxRetention(bucket), Degraded: degraded, Keys: lockKeys{rs.keys},
		})
	})
}

// auditLock records a request that weakens a lock with the admin right.
func (e *env) auditLock(in *mesh.Incoming, action string, n foci.Name, version foci.Version, detail any, err error) {
	if err != nil { // A refusal is recorded as a denial.
		return
	}
	entry := in.AuditEntry(action)
	entry.Bucket, entry.Key, entry.Request, entry.Detail = n.Bucket, n.Key, version.String(), detail
	e.cfg.Audit.Change(entry, nil)
}
