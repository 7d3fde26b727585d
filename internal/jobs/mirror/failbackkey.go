package mirror

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mirrorplan"
)

// remoteKey is one key on both sides, as a [secondSite] has read it.
type remoteKey struct {
	mirrorplan.Failback
	remoteAccess
	// ids and identities have one element for each copy: its ID at the destination, and a hash that no other copy has.
	ids        []string
	identities []mirrorplan.Sum
	// extended lists the paired copies to which a client has appended. diverged lists the paired copies whose version
	// in the source has different appends.
	extended, diverged []int
	// confirmed holds the IDs of the source's versions that, according to the ledger, have had a copy at the
	// destination.
	confirmed map[foci.Version]bool
}

// remoteAccess reads the copies of a [remoteKey], which it selects by their indexes.
type remoteAccess interface {
	// fetch passes a copy to put, which stores it under the given ID, or as the current content if the ID is zero.
	fetch(ctx context.Context, i int, id foci.Version, put func(*incoming) error) error
	// newMeta returns a function that gives a version the tags and the metadata of its copy, or nil if they are equal.
	newMeta(ctx context.Context, p mirrorplan.Pair) (func(old []byte) ([]byte, error), error)
	// lock returns the lock of a copy. It reports false if the copy's lock allows no conclusion about the source
	// version's lock.
	lock(ctx context.Context, p mirrorplan.Pair) (lock client.ObjectLock, known bool, err error)
	// record makes the mirror treat the given copies as its own.
	record(ctx context.Context, all []holding) error
}

// incoming is a version on its way into the source. A delete marker has no content.
type incoming struct {
	content    io.Reader
	size       int64
	meta       func() ([]byte, error)
	encryption client.Encryption
	lock       client.ObjectLock
	written    foci.Version // written is zero if the content has the time of its ID.
	null       bool
}

// holding says that a copy holds a version of the source.
type holding struct {
	copy int
	// source is the version's index, or -1 if the failback has just written the version.
	source int
	id     foci.Version
}

// nonceOf returns the nonce of the ID under which a copy is fetched. A later run recognizes the version by that nonce, even
// if this run ends before it has recorded the pair.
func nonceOf(identity mirrorplan.Sum) uint64 { return binary.BigEndian.Uint64(identity[:])>>1 | 1 }

// returning is one attempt to bring back the changes of a key.
type returning struct {
	*failback
	*remoteKey
	name     foci.Name
	holdings []holding
}

func (f *failback) syncKey(ctx context.Context, key string) (err error) {
	for range syncAttempts {
		now := time.Now()
		r := &returning{failback: f, name: f.src.Name(key)}
		if r.remoteKey, err = f.site.read(ctx, key); err == nil {
			err = r.sync(ctx, now)
		}
		if !errors.Is(err, errMoved) && !errors.Is(err, errChanged) {
			break
		}
	}
	return err
}

// tell reports a finding about the key.
func (r *returning) tell(kind FindingKind, version, detail string) {
	if !r.versioned {
		version = ""
	}
	r.report(Finding{Kind: kind, Key: r.name.Key, Version: version, Detail: detail})
}

// sync plans and performs the steps for a key that was read after the given time.
func (r *returning) sync(ctx context.Context, now time.Time) error {
	r.Overwrite, r.Arrived, r.Now = r.options.Overwrite, r.arrived, now.UnixNano()
	// A client of a versioned destination can make a copy current again although the source has deleted its version. If
	// the mirror keeps no copies of deleted versions, such a copy normally means only that the deletion has not reached
	// the destination yet. The exception is an earlier run that has deleted the source's only version.
	r.Revives = r.keeps && (!r.spec.Delete || !r.versioned)
	plan, err := r.plan(ctx)
	if err != nil {
		return err
	}
	if r.versioned {
		err = r.syncVersions(ctx, &plan)
	} else {
		err = r.syncCurrent(ctx, &plan)
	}
	if err == nil {
		err = r.refreshAll(ctx, plan.Pairs)
	}
	if err == nil && !r.options.DryRun {
		err = r.record(ctx, r.holdings)
	}
	if err == nil && plan.Unsent {
		r.tell(Unsent, "", "this cluster has a write that may never have reached the destination; the mirror sends it when it is resumed")
	}
	return err
}

// plan compares both sides.
func (r *returning) plan(ctx context.Context) (mirrorplan.FailbackPlan, error) {
	r.doubtArrivals()
	if !r.versioned {
		return r.PlanCurrent(), nil
	}
	plan := r.Plan()
	if len(plan.Drops) == 0 || r.backlog == nil || !r.options.Delete || r.options.DryRun {
		return plan, nil
	}
	// An import may have added an old version since the run began.
	if err := r.backlog.CatchUp(ctx); err != nil {
		return plan, err
	}
	r.doubtArrivals()
	return r.Plan(), nil
}

// doubtArrivals clears [mirrorplan.Local.Arrived] where a version's time does not prove that the version has reached
// the destination.
func (r *returning) doubtArrivals() {
	for j := range r.Source {
		v := &r.Source[j]
		pending := r.backlog != nil && !r.confirmed[v.ID] && r.backlog.Has(r.name.Key, v.ID)
		v.Arrived = v.Arrived && !pending && !r.unrelated
	}
}

const fixConflict = "; add --overwrite to take the destination's content, or keep this cluster's with foci mirror resume --overwrite"

// syncCurrent makes the source's current content match.
func (r *returning) syncCurrent(ctx context.Context, plan *mirrorplan.FailbackPlan) error {
	switch {
	case plan.Conflict:
		r.tell(Conflict, "", "both sides have changed the object, and this cluster's change is newer"+fixConflict)
	case plan.Reverts && !r.allows(discard{version: &r.Source[len(r.Source)-1], what: "the destination has older content"}):
	case len(plan.Fetches) > 0:
		if err := r.fetchCurrent(ctx, plan.Fetches[0].Copy); err != nil {
			return err
		}
		r.tell(Fetched, "", "")
	case len(plan.Drops) == 0:
	case r.src.Settings().Versioning != client.VersioningEnabled &&
		!r.allows(discard{version: &r.Source[plan.Drops[0]], what: "the object is gone at the destination"}):
	default:
		c, err := r.unchanged(ctx)
		if err == nil && !r.options.DryRun {
			_, err = r.src.Session.Delete(ctx, r.name, c)
		}
		if err != nil {
			return orMoved(err)
		}
		r.tell(Removed, "", "")
	}
	return nil
}

// unchanged returns the condition for a write to the source. It holds if the current content is still the content on
// which the plan was based.
func (r *returning) unchanged(ctx context.Context) (client.Condition, error) {
	last := len(r.Source) - 1
	if last < 0 || r.Source[last].Marker {
		return client.Condition{IfAbsent: true}, nil
	}
	switch info, err := r.src.Session.Stat(ctx, r.name); {
	case isKind(foci.NotFound, err), err == nil && info.Written.Time != r.Source[last].Written:
		return client.Condition{}, errMoved
	case err != nil || info.Appends > 0: // No conditional write can match an object with appends.
		return client.Condition{}, err
	default:
		return client.Condition{IfVersion: info.Version}, nil
	}
}

func (r *returning) fetchCurrent(ctx context.Context, i int) error {
	if r.options.DryRun {
		return nil
	}
	var res client.Result
	err := r.fetch(ctx, i, foci.Version{}, func(in *incoming) error {
		c, err := r.unchanged(ctx)
		if err == nil {
			o := client.PutOptions{Meta: in.meta, Encryption: in.encryption, IfAbsent: c.IfAbsent, IfVersion: c.IfVersion}
			res, err = r.src.Session.Put(ctx, r.name, in.content, in.size, o)
		}
		return orMoved(err)
	})
	id, notVersioned := foci.ParseVersion(string(res.VersionID))
	if notVersioned != nil {
		id = res.Version
	}
	r.holdings = append(r.holdings, holding{copy: i, source: -1, id: id})
	return err
}

// syncVersions adds and drops versions.
func (r *returning) syncVersions(ctx context.Context, plan *mirrorplan.FailbackPlan) error {
	for _, f := range plan.Fetches {
		err := r.fetchVersion(ctx, f)
		if errors.Is(err, errErased) {
			err = r.revive(ctx, f.Copy)
		}
		if err != nil {
			return err
		}
	}
	if err := r.fetchAppends(ctx); err != nil {
		return err
	}
	return r.dropVersions(ctx, plan.Drops)
}

// revive handles a copy that cannot be stored under its planned ID, because the source has deleted that ID. If that
// copy is the destination's current version, it is fetched under a new ID.
func (r *returning) revive(ctx context.Context, i int) error {
	r.Revives, r.Copies[i].Own, r.Copies[i].Holds = true, true, -1
	if i == len(r.Copies)-1 {
		fetches := r.Plan().Fetches
		if n := len(fetches); n > 0 && fetches[n-1].Copy == i {
			return r.fetchVersion(ctx, mirrorplan.Fetch{Copy: i, ID: foci.Version{Time: max(fetches[n-1].ID.Time, r.Now)}})
		}
	}
	r.tell(Retained, r.ids[i], "this cluster has permanently deleted the version or a later one, so the version is not fetched and stays at the destination")
	return nil
}

// errErased reports that the source has permanently deleted an ID, or a higher ID together with all lower IDs.
var errErased = errors.New("this cluster has permanently deleted the version's ID; copy the version with another program")

// putVersion stores a copy under an ID, and reports whether the source has changed.
func (r *returning) putVersion(ctx context.Context, i int, id foci.Version) (stored bool, err error) {
	if r.options.DryRun {
		return true, nil
	}
	err = r.fetch(ctx, i, id, func(in *incoming) (err error) {
		stored, err = r.src.Session.PutVersion(ctx, r.name, in.content, in.size, client.PutVersionOptions{
			ID: id, Written: in.written, Null: in.null, DeleteMarker: r.Copies[i].Marker, Meta: in.meta, Encryption: in.encryption, Lock: in.lock,
		})
		if isKind(foci.Gone, err) {
			return errErased
		}
		return err
	})
	return stored, err
}

func (r *returning) fetchVersion(ctx context.Context, f mirrorplan.Fetch) error {
	if f.ID.Nonce == 0 {
		f.ID.Nonce = nonceOf(r.identities[f.Copy])
	}
	if _, err := r.putVersion(ctx, f.Copy, f.ID); err != nil {
		return err
	}
	r.holdings = append(r.holdings, holding{copy: f.Copy, source: -1, id: f.ID})
	r.tell(Fetched, r.ids[f.Copy], "")
	return nil
}

// fetchAppends fetches the versions to which a client of the destination has appended.
func (r *returning) fetchAppends(ctx context.Context) (err error) {
	for _, i := range slices.Concat(r.extended, r.diverged) {
		stored := false
		if r.options.Overwrite || slices.Contains(r.extended, i) {
			if stored, err = r.putVersion(ctx, i, r.Copies[i].ID); err != nil {
				return err
			}
		}
		switch {
		case stored:
			r.tell(Fetched, r.ids[i], "")
		case r.Copies[i].Written > r.Source[r.Copies[i].Holds].Written:
			r.tell(Conflict, r.ids[i], "both sides have appended to the version; add --overwrite to take the destination's content")
		default:
			r.tell(Conflict, r.ids[i], "both sides have appended to the version, and this cluster's append is newer; save the destination's content, and run foci mirror resume --overwrite")
		}
	}
	return nil
}

// dropVersions deletes the content first. The delete markers stay if any content stays, because they may hide that content.
func (r *returning) dropVersions(ctx context.Context, drops []int) error {
	stays := false
	for _, markers := range []bool{false, true} {
		for _, j := range drops {
			v := &r.Source[j]
			if v.Marker != markers {
				continue
			}
			dropped, err := r.drop(ctx, v, stays)
			if err != nil {
				return err
			}
			stays = stays || !dropped
		}
	}
	return nil
}

// drop deletes a version if the deletion is allowed, and reports the outcome.
func (r *returning) drop(ctx context.Context, v *mirrorplan.Local, contentStays bool) (dropped bool, err error) {
	switch {
	case v.Marker && contentStays:
		r.tell(Retained, v.ID.String(), "the delete marker is gone at the destination, but stays in this cluster, because it may hide a version that is kept")
		return false, nil
	case !v.Marker && !r.allows(discard{version: v, what: "the version is gone at the destination"}):
		return false, nil
	case !r.options.DryRun:
		_, err = r.src.Session.RetractVersion(ctx, r.name, exactID(v.ID))
	}
	switch {
	case errors.Is(err, foci.ErrLocked):
		r.tell(Retained, v.ID.String(), "the version is gone at the destination, but object lock protects it in this cluster")
		return false, nil
	case err != nil && !isKind(foci.NotFound, err):
		return false, err
	}
	r.tell(Removed, v.ID.String(), "")
	return true, nil
}
