package backup

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
)

// gate stands between a backup and a loader, and diverts the records that must wait for a confirmation; see package
// held. Only the last record of an object tells whether the object grants anything, so the gate buffers all records of
// an object that may have to wait.
type gate struct {
	*restoring
	loader *loader
	object bufferedObject
}

// bufferedObject is a [savedObject] in memory. It holds no chunks, because settings are smaller than a chunk.
type bufferedObject []*record.Record

func (o bufferedObject) Records() (positions []int) {
	for i := range o {
		positions = append(positions, i)
	}
	return positions
}

func (o bufferedObject) Read(_ context.Context, position int) (*record.Record, error) {
	return o[position], nil
}

func (o bufferedObject) ChunksOf(header *record.Record) ([]int, error) {
	return nil, foci.Errorf(foci.TooLarge, "%v is too large for a setting", header.Name)
}

func (o bufferedObject) Name(context.Context) (foci.Name, error) { return o[0].Name, nil }

// store passes a record to the loader, or collects it. Call flush after the last record.
func (g *gate) store(ctx context.Context, rec *record.Record) error {
	if len(g.object) > 0 && rec.ID != g.object[0].ID {
		if err := g.flush(ctx); err != nil {
			return err
		}
	}
	if rec.Op == record.OpChunk || !held.MayHold(rec.Name) {
		return g.loader.store(rec)
	}
	kept := *rec
	kept.Payload, kept.Meta = bytes.Clone(rec.Payload), bytes.Clone(rec.Meta)
	g.object = append(g.object, &kept)
	return nil
}

// flush stores the collected object as a held record, or loads it if it grants and deletes nothing.
func (g *gate) flush(ctx context.Context) error {
	o := g.object
	if g.object = nil; len(o) == 0 {
		return nil
	}
	content, found, err := readContent(ctx, o, Selection{})
	if err != nil {
		g.lost.add(unit{}, o[0].Name)
		g.failures.add(err)
		return nil
	}
	isHeld := false
	if found {
		err = g.retry(ctx, o[0].Name.String, func(int) (err error) {
			isHeld, err = held.Store(ctx, g.done.s, o[0].Name, content.Record)
			return err
		})
	}
	for i := 0; i < len(o) && err == nil && !isHeld; i++ {
		err = g.loader.store(o[i])
	}
	return err
}

// setting is a record of the S3 gateway.
type setting struct {
	held.Record
	written foci.Version // written is the version of the put, even if a later record has confirmed that put.
}

// readContent returns the current content of a small object. It reports false if the object is removed or not selected.
func readContent(ctx context.Context, o savedObject, sel Selection) (s setting, found bool, err error) {
	h, err := readHistory(ctx, o, sel)
	if err != nil {
		return s, false, err
	}
	versions := h.versions()
	if len(versions) == 0 || versions[len(versions)-1].marker {
		return s, false, nil
	}
	v := versions[len(versions)-1]
	base, err := o.Read(ctx, v.records[0])
	if err != nil {
		return s, false, err
	}
	s.Meta, s.written = v.meta, writtenVersion(base)
	s.Data, err = io.ReadAll(&contentReader{ctx: ctx, object: o, pending: v.records})
	return s, err == nil, err
}

// writtenVersion returns the version of the put that a base record holds or confirms.
func writtenVersion(base *record.Record) foci.Version {
	if base.Op.IsBallot() {
		if l, err := record.LineageOf(base.Meta); err == nil && !l.Of.Newest.IsZero() {
			return l.Of.Newest
		}
	}
	return base.Version
}

// holdOwnUsers sets the held flag of the users that the new cluster has declared. Each such user inherits the roles,
// named keys and grants of the backup's user with the same name. An administrator is not held, so that the owner can
// log in.
func (r *restoring) holdOwnUsers(ctx context.Context) error {
	users := account.Users{Session: r.done.s}
	for _, key := range r.done.Own {
		name, ok := strings.CutPrefix(key, reserved.Users)
		if !ok {
			continue
		}
		isAdmin, err := isAdministrator(ctx, users, name)
		if err == nil && !isAdmin {
			if err = users.Hold(ctx, name); err == nil {
				err = held.Put(ctx, r.done.s, held.User, name, nil)
			}
		}
		if foci.Except(err, foci.NotFound) != nil {
			return err
		}
	}
	return nil
}

// isAdministrator reports whether a user has the admin right and is not held. It fails with NotFound if there is no such user.
func isAdministrator(ctx context.Context, users account.Users, name string) (bool, error) {
	user, err := users.Find(ctx, name)
	if err != nil {
		return false, err
	}
	has, err := rights.Parse(user.Rights)
	return has.Allows(rights.Admin, "") && !user.Held, err
}

// beginTrial keeps the cluster away from the original's destinations and credentials, until the owner declares that the
// original is gone. A cluster without jobs and without authentication has neither.
func (r *restoring) beginTrial(ctx context.Context) error {
	if r.m.Jobs == nil && r.peer.IsUnauthenticated() {
		return nil
	}
	t := job.Trial{Saved: r.m.Began, Restored: time.Now().UTC()}
	if t.Restored.Before(r.m.Ended) { // This machine's clock is behind, and the restored destinations must not count as new.
		t.Restored = r.m.Ended
	}
	return job.Store{Session: r.done.s}.BeginTrial(ctx, t)
}

// holdJobs lets the confirmation resume the restored jobs, except for those that were paused in the original cluster.
func (r *restoring) holdJobs(ctx context.Context) error {
	jobs, err := job.Store{Session: r.done.s}.List(ctx)
	for _, j := range jobs {
		if err == nil && j.Restored && !slices.Contains(r.m.PausedJobs, j.Name) {
			err = held.Put(ctx, r.done.s, held.Job, j.Name, nil)
		}
	}
	return err
}

// confirmationNeeded is the last warning of a restore that has left items waiting for a confirmation.
const confirmationNeeded = "restored access, lifecycle rules and jobs are switched off, because they may have been revoked after the backup; " +
	"to review them and switch them on, run foci confirm-restore"
