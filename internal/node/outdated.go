package node

import (
	"cmp"
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/datadir"
)

// This file keeps a replaced directory from returning to the cluster; [diskgen.Succession.Outdates] gives the reason. The
// node checks a directory twice: before it opens the directory, and before it asks the layout to accept the directory.
// The second check covers a replaced machine that starts again with its old layout.

// successionOf returns what layout s and the node's record say about the replacements of a backend's directory.
func successionOf(s *layout.Snapshot, id foci.BackendID, disk identity.Disk) diskgen.Succession {
	lb := s.Backend(id)
	if lb == nil {
		return diskgen.Succession{}
	}
	isTakenBack := s.VacancyOf(id) != nil && len(lb.Points) == 0 // The cluster needs none of the former data.
	return diskgen.Succession{Epoch: s.Epoch, Birth: lb.Birth, IsRefilling: isRefill(s.MoveTo(id)) && !isTakenBack, Complete: disk.Complete}
}

// markComplete updates the record of a served backend if its directory is the complete directory of layout s.
func markComplete(d *identity.Disk, s *layout.Snapshot, b servedBackend) {
	now := successionOf(s, b.ID(), *d)
	isComplete := !now.Birth.IsZero() && now.Birth == b.Directory().Birth() && !now.IsRefilling
	if isComplete && d.Complete.Birth != now.Birth && s.Allows(feature.Assurance) {
		d.Complete = diskgen.Complete{Birth: now.Birth, Since: s.Epoch}
	}
}

// isOutdated reports whether layout s outdates a served backend's directory. It uses the label from before the open,
// because the rollback detector gives a lost directory a new generation.
func (b servedBackend) isOutdated(s *layout.Snapshot) bool {
	return successionOf(s, b.ID(), identity.Disk{}).Outdates(b.label)
}

// closeOutdated closes a backend for which isOutdated is true. It first clears the directory's "new" flag, because the
// next check of the disk would otherwise accept the directory as new.
func (bs *backendSet) closeOutdated(b servedBackend) error {
	if err := b.Directory().ClearNew(); err != nil {
		return err
	}
	bs.closeFailed(b, report.DiskForeign, "the directory holds outdated data, which another disk has replaced", nil)
	return nil
}

// admitOutdated gives an outdated directory a new generation, so that the node opens it and the refill merges its
// records with the other groups. If commit is false, it only checks the request. The caller has the disk's turn.
func (bs *backendSet) admitOutdated(id foci.BackendID, accept, commit bool) error {
	bs.mu.Lock()
	r, l := bs.refusal(id), bs.newest
	bs.mu.Unlock()
	if !r.isOutdated || l.VacancyOf(id) != nil {
		return &foci.Error{
			Kind: foci.Invalid, Where: "backend " + id.Short(), Msg: "the backend's directory holds no outdated data that can be merged",
			Fix: "run foci doctor to see the state of the disk",
		}
	}
	if _, err := claimNewGeneration(l, id, accept); err != nil || !commit {
		return err
	}
	disk := bs.newDisk(r.dir, nil)
	defer disk.Release()
	if err := disk.Attach(); err != nil {
		return err
	}
	return datadir.Renew(disk.FS(), r.dir, id, l.CreationEpoch())
}

// merge serves a refill that keeps the records of an outdated directory. The caller has the disk's turn.
func (ls *layoutService) merge(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	bs, id := ls.backends, q.Merge
	if err := bs.admitOutdated(id, q.AcceptLoss, commit); err != nil {
		return nil, err
	}
	if !commit {
		return ls.changeMembersOrBucket(ctx, q, false)
	}
	bs.checkRefused(ctx, id)
	bs.awaitReopening(ctx, id)
	b := bs.find(id)
	if b.Backend == nil { // An ordinary refill would set the files aside.
		return nil, cmp.Or(bs.refusal(id).why, errStarting)
	}
	done, err := ls.changeMembersOrBucket(ctx, q, true)
	if lb := ls.layout.Load().Backend(id); err != nil && lb != nil && lb.Birth == b.Directory().Birth() {
		return nil, errNoNewRefill // The rollback detector has claimed the directory first.
	}
	return done, err
}
