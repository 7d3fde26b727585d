package fscopy

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	defaultPatience = 2 * time.Minute
	// closeTimeout limits the attempt to end the session. If the attempt fails, the session expires.
	closeTimeout = 5 * time.Second
)

// freezer is a session that freezes a file system.
type freezer struct {
	// Super is the superblock. After a freeze, its format number reflects any recent or unfinished upgrade.
	Super fsformat.Superblock

	bucket   string
	volume   *volume.Volume
	options  Options
	patience time.Duration       // patience limits each step other than the freeze.
	paused   time.Duration       // paused is how long the mounts were paused. The volume updates this field until the freeze is thawed or ended.
	frozen   bool                // frozen reports that the freeze may be in effect.
	snapshot fsformat.Generation // snapshot is the temporary snapshot that still needs to be removed, or 0.
}

// WhileFrozen makes one call while all mounts are paused. An error message names the call as "cannot " + step.
func WhileFrozen(ctx context.Context, c *client.Client, bucket string, o Options, step string, attempt func(*mount.Call) error) error {
	f, err := openFreezer(ctx, c, bucket, o)
	if err != nil {
		return err
	}
	defer f.close()
	if err := f.freeze(ctx); err != nil {
		return err
	}
	if err := f.call(ctx, step, attempt); err != nil {
		return err
	}
	return f.endFreeze(ctx)
}

func openFreezer(ctx context.Context, c *client.Client, bucket string, o Options) (*freezer, error) {
	o.Patience = cmp.Or(o.Patience, defaultPatience)
	f := &freezer{bucket: bucket, options: o}
	var err error
	if f.Super, err = volume.Superblock(ctx, c, bucket); err != nil {
		return nil, err
	}
	f.patience = o.Patience + 3*f.Super.TTL
	opening, cancel := context.WithTimeout(ctx, f.patience)
	defer cancel()
	if f.volume, err = volume.Open(opening, c, bucket, volume.Options{Path: o.Purpose, Limited: o.Limited, Patient: !o.RecoverSilent}); err != nil {
		if foci.KindOf(err) == foci.Denied {
			err = &foci.Error{
				Kind: foci.Denied, Where: "file system " + bucket, Msg: "pausing the mounts needs the right to write to the bucket",
				Fix: "pass a credential with that right, with --credential",
			}
		}
		return nil, err
	}
	return f, nil
}

// freeze pauses the mounts. If a running mount does not acknowledge the freeze although the cluster responds, the
// error wraps [volume.ErrMountStalled].
func (f *freezer) freeze(ctx context.Context) error {
	o := mount.FreezeOptions{MaxPause: cmp.Or(f.options.MaxPause, f.options.Patience), Patience: f.options.Patience, Paused: &f.paused}
	limit := f.patience + o.Patience + o.MaxPause
	if !f.options.RecoverSilent {
		limit += mount.SilenceLimit(f.Super.TTL)
	}
	var reporter waitReporter
	if f.options.Waiting != nil {
		stop := reporter.start(ctx, f.options.Waiting)
		defer stop()
	}
	f.frozen = true
	err := f.callWithin(ctx, limit, "pause the mounts", func(call *mount.Call) error {
		reporter.note(call)
		f.Super.Format2 = call.Format2()
		call.SetFreezeOptions(o)
		return call.Freeze()
	})
	e := &foci.Error{Kind: foci.Busy, Err: volume.ErrMountStalled}
	switch {
	case errors.Is(err, mount.ENOSPC):
		e.Msg = "cannot pause the mounts, because a mount has had no space for its changes for " + o.Patience.String()
		e.Fix = "run foci fs stat " + f.bucket + " to list the mounts, and delete files through the mount that logs the error, or add space"
	case errors.Is(err, mount.EAGAIN):
		e.Msg = "cannot pause the mounts, because a mount did not store its changes in time"
		e.Fix = "run foci fs stat " + f.bucket + " to list the mounts; lower the --max-dirty of the mounts that have a slow network"
	default:
		return err
	}
	return e
}

// call runs one step of the freeze, and explains its failure.
func (f *freezer) call(ctx context.Context, step string, attempt func(*mount.Call) error) error {
	return f.callWithin(ctx, f.patience, step, attempt)
}

func (f *freezer) callWithin(ctx context.Context, limit time.Duration, step string, attempt func(*mount.Call) error) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := f.volume.Do(limited, attempt)
	e := &foci.Error{Kind: foci.KindOf(err), Msg: "cannot " + step, Err: err}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return foci.Errorf(foci.Canceled, "canceled: %w", context.Cause(ctx))
	case limited.Err() != nil:
		e.Kind, e.Msg, e.Err = foci.Busy, e.Msg+" within "+limit.String(), nil
		e.Fix = "run foci fs stat " + f.bucket + " to look for another backup or check, and foci node ls to see which nodes are down"
	case errors.Is(err, mount.ESTALE):
		e.Kind, e.Msg, e.Err = foci.Busy, "the freeze expired, because this process could not renew its lease for "+f.Super.TTL.String(), nil
		e.Fix = "run the command again"
	case errors.Is(err, mount.EIO):
		e.Kind, e.Fix = foci.Corrupt, "a session or its journal may be damaged: run foci scrub, or restore a backup"
	}
	return e
}

func (f *freezer) endFreeze(ctx context.Context) error {
	err := f.call(ctx, "end the freeze", (*mount.Call).EndFreeze)
	f.frozen = f.frozen && err != nil
	return err
}

func (f *freezer) removeSnapshot(ctx context.Context) error {
	err := f.call(ctx, "remove the temporary snapshot", func(c *mount.Call) error { return c.RemoveSnapshot(f.snapshot) })
	if err == nil {
		f.snapshot = 0
	}
	return err
}

// Volume returns the volume of the session.
func (f *freezer) Volume() *volume.Volume { return f.volume }

func (f *freezer) close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if f.frozen {
		_ = f.endFreeze(ctx) // The freeze also ends with its session.
	}
	if f.snapshot != 0 {
		_ = f.removeSnapshot(ctx) // The snapshot also ends with its session.
	}
	_ = f.volume.Close(ctx) // Another mount recovers a session that was not closed.
}
