package node

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node/bucketsetup"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/protocol/record"
)

// createBucket returns the layout in which the requested bucket is created.
func (ls *layoutService) createBucket(ctx context.Context, l *layout.Snapshot, b *status.BucketRequest) (*layout.Layout, error) {
	if b.Vacate {
		if !reflect.DeepEqual(*b, status.BucketRequest{Name: b.Name, Vacate: true}) {
			return nil, foci.Errorf(foci.Invalid, "a request to vacate a name cannot have settings")
		}
		next, err := l.EditBuckets().Vacate(b.Name)
		if err != nil {
			return nil, err
		}
		return next, l.CheckRoom(next, b.Name)
	}
	if b.Export != nil {
		if !reflect.DeepEqual(*b, status.BucketRequest{Name: b.Name, Export: b.Export}) {
			return nil, foci.Errorf(foci.Invalid, "an export cannot have groups or other settings of a bucket")
		}
		next, err := l.EditBuckets().CreateExport(b.Name, *b.Export)
		if err != nil {
			return nil, err
		}
		return next, l.CheckRoom(next, b.Name)
	}
	code, err := layout.ParseErasure(b.Erasure)
	if err != nil {
		return nil, err
	}
	n := &layout.NewBucket{
		Name: b.Name, Groups: b.Groups, HistoryLimit: b.HistoryLimit, Erasure: code, ErasureMinSize: b.ErasureMinSize, FileSystem: b.FileSystem,
		Replicas: b.Replicas, Compression: b.Compression, Settings: b.Settings, KeepPlacement: b.KeepPlacement, Now: ls.cfg.Now(),
	}
	if err := l.ChooseGroups(n); err != nil {
		return nil, err
	}
	if len(b.Groups) == 0 && !b.KeepPlacement {
		if l, err = ls.withGroups(ctx, l, l.PlacementFor(n)); err != nil {
			return nil, err
		}
	}
	base := l.Layout
	if b.Settings != nil {
		if base, err = ls.withBucketKeys(ctx, l, []*layout.BucketChange{b.Settings}); err != nil {
			return nil, err
		}
		if err := ls.peer.Load().CheckBucketChange(ctx, l, b.Settings); err != nil {
			return nil, err
		}
	}
	next, err := base.EditBuckets().Create(n)
	if err != nil {
		return nil, err
	}
	if err := ls.checkSweepers(ctx, next, b.Name); err != nil {
		return nil, err
	}
	return next, cmp.Or(l.CheckRoom(next, b.Name), groupcheck.AdmitCode(layout.RegroupSubject(b.Name), b.Erasure, b.AcceptLower))
}

// checkSweepers refuses a creation in an automatic cluster that would wait for a node or a disk that is down.
func (ls *layoutService) checkSweepers(ctx context.Context, next *layout.Layout, bucket string) error {
	var nodes []foci.NodeID
	sweepers := bucketsetup.Sweepers(next, bucket)
	for _, b := range sweepers {
		if next.IsPlanned(b) && !slices.Contains(nodes, b.Node) {
			nodes = append(nodes, b.Node)
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	refuse := func(subject, repair string) error {
		return &foci.Error{
			Kind: foci.NoQuorum, Where: "bucket " + bucket,
			Msg: subject + " is down, and must confirm that it has no objects of an earlier bucket with this name",
			Fix: repair + ", wait until healing has rebuilt its data, or create the bucket with the default replicas and change it later",
		}
	}
	l := ls.layout.Load()
	if silent := ls.silentNodes(ctx, nodes); len(silent) > 0 {
		return refuse("node "+l.NodeName(silent[0]), "start the node")
	}
	down := ls.downDisks(ctx, l)
	for _, b := range sweepers {
		if slices.Contains(down, b.DiskID()) {
			return refuse("disk "+b.DiskID().Short()+" of node "+l.NodeName(b.Node), "replace the disk")
		}
	}
	return nil
}

// setDefaultErasure serves a request to change the erasure code of new buckets.
func (ls *layoutService) setDefaultErasure(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	d := q.DefaultErasure
	var code record.Code
	if d.Code != layout.ErasureOff {
		var err error
		if code, err = record.ParseCode(d.Code); err != nil {
			return nil, err
		}
	}
	return epochOf(ls.changeSetting(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
		p := layout.Placement{Code: code, Groups: d.Groups}
		if present := l.TargetOf(layout.DefaultBucket); p.IsCoded() && len(p.Groups) == 0 && present.Code == code {
			p.Groups = present.Groups // Other groups would separate the existing buckets from the new ones.
		}
		if l.IsAutomatic() && p.IsCoded() && len(p.Groups) == 0 {
			var err error
			if p.Groups, err = l.GroupsFor(code.Shards(), nil); err != nil {
				return nil, err
			}
			if l, err = ls.withGroups(ctx, l, p); err != nil {
				return nil, err
			}
		}
		next, err := l.EditErasure().SetDefaultErasure(p)
		if err != nil {
			return nil, err
		}
		if l.IsAutomatic() && next.Automatic.Replicas > l.Automatic.Replicas && commit && !d.AcceptMore {
			return nil, &foci.Error{
				Kind: foci.PreconditionFailed, Where: "default erasure code", Fix: "confirm the change with --yes, or with AcceptMoreReplicas in Go",
				Msg: fmt.Sprintf("code %v raises the default replicas from %d to %d", code, l.Automatic.Replicas, next.Automatic.Replicas),
			}
		}
		return next, groupcheck.AdmitCode("default erasure code", d.Code, d.AcceptLower)
	}))
}

// resumeConversions continues the conversion of each bucket whose shards have been converted. The bucket then leaves
// the groups that it no longer needs. Every keeper tries, so that no single node can delay the step.
func (ls *layoutService) resumeConversions(ctx context.Context, l *layout.Snapshot) {
	if !slices.Contains(l.KeeperIDs(), ls.self) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for _, name := range slices.DeleteFunc(l.CodedBuckets(), func(name string) bool { return !l.MayLeave(name) }) {
		_, err := ls.changeLayout(ctx, true, "", func(l *layout.Snapshot) (*layout.Layout, error) {
			if !l.MayLeave(name) {
				return nil, errGroupsUnchanged
			}
			target := l.TargetOf(name)
			next, _, err := groupcheck.Plan(ctx, inventoryTaker{ls}, l, &status.GroupsRequest{Bucket: name, Erasure: target.Erasure(), Target: target.Groups})
			return next, err
		})
		if err != nil {
			ls.log.Debug("a bucket with converted shards cannot leave its other groups yet", "bucket", name, "err", err)
		}
	}
}
