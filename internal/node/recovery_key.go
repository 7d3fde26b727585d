package node

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/recoverykey"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// recoveryKey serves an administrator's request about the recovery key or the key of a repository.
func (ls *layoutService) recoveryKey(in *mesh.Incoming, m *wire.RecoveryKey) {
	response, err := ls.answerRecovery(in, m)
	_ = status.Respond(in, response, err)
}

func (ls *layoutService) answerRecovery(in *mesh.Incoming, m *wire.RecoveryKey) (r recoverykey.Response, err error) {
	var q recoverykey.Request
	switch {
	case ls.keeper.Load() == nil || ls.layout.Load() == nil:
		return r, errStarting
	case json.Unmarshal(m.Request, &q) != nil:
		return r, foci.Errorf(foci.Invalid, "the request about the recovery key is malformed")
	case ls.cfg.Auth.Keys() == nil:
		return r, &foci.Error{
			Kind: foci.PreconditionFailed, Msg: "a cluster without a cluster key cannot protect a recovery key",
			Fix: "give the nodes a cluster key, or create unencrypted backups with --plain",
		}
	}
	ls.catchUp(q.SeenEpoch)
	keys := ls.cfg.Auth.Keys().All(time.Now())
	switch {
	case q.Change != nil:
		return ls.changeRecovery(in, "recovery-key.set", "the recovery key is set", func(old *layout.Recovery) (*layout.Recovery, error) {
			return recoverykey.Apply(old, keys, q.Change)
		})
	case q.Ending != "":
		return ls.changeRecovery(in, "recovery-key.confirm", "the recovery key is confirmed", func(old *layout.Recovery) (*layout.Recovery, error) {
			return recoverykey.Confirm(old, keys, q.Ending)
		})
	case !serve.Requester(in).Rights.Allows(rights.Read, ""): // The key opens the objects of all buckets.
		return r, &foci.Error{Kind: foci.Denied, Msg: "the key of a repository needs the right to read all buckets", Fix: "use a credential with the right *=r"}
	}
	return ls.repositoryKeys(&q, keys)
}

// changeRecovery commits a change of the layout's recovery key, and records the change in the audit log.
func (ls *layoutService) changeRecovery(in *mesh.Incoming, action, why string, change func(*layout.Recovery) (*layout.Recovery, error)) (r recoverykey.Response, err error) {
	ctx, cancel := context.WithTimeout(ls.running, changeTimeout)
	defer cancel()
	next, err := ls.changeSetting(ctx, true, why, func(l *layout.Snapshot) (*layout.Layout, error) {
		changed, err := change(l.Recovery)
		if err != nil {
			return nil, err
		}
		return l.WithRecovery(changed)
	})
	entry := in.AuditEntry(action)
	if err == nil {
		entry.Detail, r.Epoch = map[string]string{"public_key": recoverykey.Abbreviate(next.Recovery.Recipient)}, next.Epoch
	}
	ls.cfg.Audit.Change(entry, err)
	return r, err
}

// repositoryKeys returns the key of a repository, and seals the keys for a backup if the request asks for that. It reads the
// node's keys anew each time, so the first backup after a rotation has the new keys.
func (ls *layoutService) repositoryKeys(q *recoverykey.Request, keys []auth.Key) (r recoverykey.Response, err error) {
	stored := ls.layout.Load().Recovery
	if q.Open == nil || q.Seal {
		if err := recoverykey.Require(stored); err != nil {
			return r, err
		}
	}
	if stored == nil {
		return r, nil
	}
	secrets, err := recoverykey.Open(stored, keys)
	if err != nil {
		return r, err
	}
	if r.Header = q.Open; r.Header == nil {
		r.Header = secrets.NewHeader(q.Create)
	}
	r.Key = secrets.KeyOf(r.Header)
	if r.Key == nil || !q.Seal {
		return r, nil
	}
	r.LacksMasterKey = ls.keys.Check() != nil
	r.Sealed, err = secrets.Seal(r.Key, keys, ls.keys.Masters(), ls.layout.Load().Gateways.Authority, time.Now())
	return r, err
}

// followClusterKeys encrypts the recovery key's secrets for each new cluster key, until ctx ends. If a cluster key is
// removed from the key file, followClusterKeys remembers that key until the layout has a copy of the secrets for the
// new keys.
func (ls *layoutService) followClusterKeys(ctx context.Context) {
	if ls.cfg.Auth.Keys() == nil {
		return
	}
	var settled []auth.Key // settled holds the cluster keys that already have a copy in the layout entry below.
	var checked *layout.Recovery
	for ok := true; ok; ok = wait.For(ctx, auth.ReloadInterval) {
		l, keys := ls.layout.Load(), ls.cfg.Auth.Keys().All(time.Now())
		if l == nil || l.Node(ls.self) == nil || l.Recovery == checked && slices.Equal(keys, settled) {
			continue
		}
		if recoverykey.Extend(l.Recovery, keys, settled) == l.Recovery {
			checked, settled = l.Recovery, keys
			continue
		}
		if err := ls.extendRecovery(ctx, keys, settled); err != nil {
			ls.log.Debug("cannot store the recovery key under the new cluster key yet", "err", err)
		}
	}
}

func (ls *layoutService) extendRecovery(ctx context.Context, keys, former []auth.Key) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	_, err := ls.changeSetting(ctx, true, "the recovery key is stored under a new cluster key", func(l *layout.Snapshot) (*layout.Layout, error) {
		return l.WithRecovery(recoverykey.Extend(l.Recovery, keys, former))
	})
	return err
}
