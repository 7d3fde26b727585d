package bucketadmin

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/report"
)

// A removed bucket keeps its groups and its code while tombstones remain under its name, and a new bucket of that name
// starts with them. The new bucket is therefore converted to the requested redundancy before its creation returns.

// createOrConvert calls [client.Client.CreateBucket], and converts the bucket if it cannot be created directly with the
// requested placement.
func createOrConvert(ctx context.Context, cl *client.Client, name string, o client.BucketOptions) error {
	l := peer.Of(cl).Layout()
	if l.InheritsPlacement(name) || o.Erasure == client.ErasureOff && l.Buckets[name].Removed {
		useDefaultPlacement(l, &o)
	}
	err := cl.CreateBucket(ctx, name, o)
	isPinned := len(o.Groups) > 0 && !l.Buckets[name].Removed // A bucket that still exists changes its groups with foci bucket set.
	if foci.KindOf(err) != foci.Invalid || o.DryRun || o.NoWait || o.FileSystem || isPinned {
		return err
	}
	trial := o
	trial.DryRun = true
	if cl.CreateBucket(ctx, name, trial) != nil { // The request is invalid, regardless of tombstones.
		return err
	}
	plain := o
	plain.Erasure, plain.ErasureMinSize, plain.Groups, plain.Replicas = client.ErasureOff, 0, nil, 0
	if l.SchemeOf(name).IsCoding() {
		plain.Erasure = ""
	}
	if cl.CreateBucket(ctx, name, plain) != nil {
		return err
	}
	if err := convert(ctx, cl, name, o); err != nil {
		return UndoCreation(ctx, cl, name, o.Why, err)
	}
	return nil
}

// undoTimeout limits the removal of a bucket whose creation has failed.
const undoTimeout = 30 * time.Second

// UndoCreation removes a new bucket that could not get its redundancy, and returns the error of the creation.
func UndoCreation(ctx context.Context, cl *client.Client, name, why string, cause error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
	defer cancel()
	if cl.RemoveBucket(ctx, name, client.BucketOptions{Why: why}) != nil {
		return fmt.Errorf("bucket %s exists, but lacks its redundancy and its settings; remove it, and try again: %w", name, cause)
	}
	return fmt.Errorf("bucket %s cannot get its redundancy; try again, or use another name: %w", name, cause)
}

// useDefaultPlacement sets the options to the cluster's default redundancy, unless they already specify a redundancy.
func useDefaultPlacement(l *layout.Snapshot, o *client.BucketOptions) {
	switch d := l.DefaultErasure; {
	case len(o.Groups) > 0, o.Replicas != 0, o.Erasure != "" && o.Erasure != client.ErasureOff:
	case d != nil && o.Erasure == "":
		o.Erasure, o.Groups = d.Code.String(), d.Groups
	case l.IsAutomatic():
		o.Replicas = bucketlayout.DefaultReplicas
	default:
		o.Erasure, o.Groups = client.ErasureOff, l.TargetOf("").Groups
	}
}

// ApplyDefaults gives the cluster's default redundancy to a bucket that [client.Session.RegisterBucket] has just
// created. That needs a layout change only if the layout has an entry with a different placement for the bucket's name,
// or if the default is outdated. ApplyDefaults reports whether it tried such a change. S3 clients create many buckets
// at once, so it retries while the layout is busy, until ctx ends.
func ApplyDefaults(ctx context.Context, cl *client.Client, name, why string) (tried bool, err error) {
	l, o := peer.Of(cl).Layout(), client.BucketOptions{Why: why, AcceptLowerRedundancy: true}
	_, isListed := l.Buckets[name]
	mayLoseEntry := !isListed || slices.Contains(l.Dropping, name) // The bucket's marker keeps the layout entry from being dropped later, but a drop in progress may have missed the marker.
	if !l.InheritsPlacement(name) && !(l.IsDefaultOutdated() && mayLoseEntry) {
		return false, nil
	}
	useDefaultPlacement(l, &o)
	for {
		if err = cl.CreateBucket(ctx, name, o); foci.KindOf(err) == foci.Invalid {
			err = convert(ctx, cl, name, o)
		}
		if foci.KindOf(err) != foci.Busy {
			return true, err
		}
		if !wait.For(ctx, busyPause+rand.N(busyPause)) {
			return true, err
		}
	}
}

const busyPause = 100 * time.Millisecond

// convert gives an empty bucket the placement in o, or the default placement if o has none.
func convert(ctx context.Context, cl *client.Client, name string, o client.BucketOptions) error {
	l := peer.Of(cl).Layout()
	useDefaultPlacement(l, &o)
	options := bucketlayout.GroupOptions{AcceptLowerRedundancy: true, Why: o.Why}
	left := l.TargetOf(name)
	isSafe := !left.IsCoded() && slices.Equal(left.Groups, l.TargetOf("").Groups) // The bucket may use the default replicas until the conversion ends.
	await := func(plan *report.GroupPlan, err error) error {
		if err != nil || isSafe {
			return err
		}
		return bucketlayout.WaitForGroups(ctx, cl, plan, nil)
	}
	if left.IsCoded() && o.Replicas == 0 { // The bucket is empty, so converting to replicas first costs nothing, and allows any groups afterwards.
		if err := await(bucketlayout.SetErasure(ctx, cl, name, client.ErasureOff, nil, options)); err != nil {
			return err
		}
	}
	switch {
	case o.Replicas != 0:
		return await(bucketlayout.SetReplicas(ctx, cl, name, o.Replicas, options))
	case o.Erasure != "" && o.Erasure != client.ErasureOff:
		options.ErasureMinSize = o.ErasureMinSize
		return await(bucketlayout.SetErasure(ctx, cl, name, o.Erasure, o.Groups, options))
	case len(o.Groups) > 0:
		isSafe = false // The caller has chosen the disks.
		return await(bucketlayout.ChangeGroups(ctx, cl, name, o.Groups, options))
	}
	return nil
}

// Preview describes a bucket with the groups, the erasure code and the compression that a creation would give it.
func Preview(cl *client.Client, name string, o *client.BucketOptions) client.Bucket {
	requested, _ := layout.ParseErasure(o.Erasure) // The creation reports an invalid code.
	l, n := peer.Of(cl).Layout(), &layout.NewBucket{Name: name, Groups: o.Groups, Erasure: requested, Replicas: o.Replicas}
	_ = l.ChooseGroups(n) // The creation reports this error too.
	b, p := cl.Bucket(name), l.PlacementFor(n)
	b.Compression = client.Compression(l.CompressionFor(layout.Compression(o.Compression)))
	if len(p.Groups) > 0 {
		b.Groups, b.FixedReplicas, b.Automatic = p.Groups, o.Replicas > 0, l.IsAutomatic() && len(o.Groups) == 0
	}
	if b.Erasure = nil; p.IsCoded() {
		size := cmp.Or(o.ErasureMinSize, int64(erasure.DefaultMinSize(p.Code, o.FileSystem)))
		b.Erasure = &client.BucketErasure{Code: p.Code.String(), State: "coding", MinSize: size}
	}
	return b
}
