package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
)

// keySync brings one key in Foci up to date.
type keySync struct {
	*bucket
	key     string
	listed  []entry   // listed has the source's versions, in the order of its listing.
	have    []held    // have holds the versions in Foci, newest first.
	readAt  time.Time // readAt is a time before the have field was read.
	earlier facts     // earlier holds the ledger's facts from earlier runs.
	stale   bool      // stale reports that both lists must be read again.
	named   bool      // named reports that the key comes only from [Options.HiddenKeys].
	hidden  bool      // hidden reports that the source does not list the key, so the listed field lacks its noncurrent versions.

	confirmed  bool            // confirmed reports that the listed field comes from a request for only this key.
	last       bool            // last reports that no further attempt follows.
	done       map[string]bool // done holds the IDs of the source's versions that an earlier attempt has handled.
	heldBefore bool            // heldBefore reports that Foci may have had versions of the key, and may have forgotten their deletion.
	incomplete bool            // incomplete reports that a version has failed.
}

// maxAttempts limits how often a key is tried if one of the stores changes it meanwhile, or is busy.
const maxAttempts = 4

// errUnconfirmed asks for another attempt, because a copy's original is missing from the bucket's listing.
var errUnconfirmed = errors.New("the source's listing may be incomplete")

func (k *keySync) name() foci.Name { return foci.Name{Bucket: k.to, Key: k.key} }

func (k *keySync) sync(ctx context.Context) {
	position := k.from + "/" + k.key
	k.Progress.position.Store(&position)
	if err := foci.ValidateKey(k.key); err != nil {
		k.fail(ctx, nil, fmt.Errorf("this key cannot be stored in Foci, so rename the object at the source: %w", err))
		return
	}
	k.done = map[string]bool{}
	k.stale = k.stale || len(k.listed) > 0 && !slices.ContainsFunc(k.listed, func(e entry) bool { return e.latest })
	for attempt := 1; ; attempt++ {
		k.last = attempt == maxAttempts
		err := k.attempt(ctx)
		if err == nil {
			k.checkForHiding(ctx)
			return
		}
		if !k.retries(err) {
			k.fail(ctx, nil, err)
			return
		}
		if k.stale = true; isOutage(err) {
			wait.For(ctx, time.Duration(attempt)*250*time.Millisecond)
		}
	}
}

// retries reports whether another attempt follows an error. The S3 library has already retried an unreachable source.
func (k *keySync) retries(err error) bool {
	return !k.last && (errors.Is(err, errChanged) || errors.Is(err, errUnconfirmed) ||
		foci.KindOf(err) == foci.PreconditionFailed || foci.IsTemporary(err) && foci.KindOf(err) != foci.Unreachable)
}

func (k *keySync) fail(ctx context.Context, e *entry, err error) {
	if k.incomplete = true; ctx.Err() == nil {
		k.reportOn(e, Failed, err.Error())
		k.noteResult(err)
	}
}

// about returns a finding that names the key, and the source's version if e is not nil.
func (k *keySync) about(e *entry, kind Kind, message string) Finding {
	f := Finding{Kind: kind, Key: k.key, Message: message}
	if e != nil && k.sourceVersioned {
		f.SourceVersion = e.id
	}
	return f
}

func (k *keySync) reportOn(e *entry, kind Kind, message string) { k.report(k.about(e, kind, message)) }

func (k *keySync) attempt(ctx context.Context) (err error) {
	if k.stale {
		if k.listed, err = k.source.versionsOf(ctx, k.from, k.key, k.sourceVersioned); err != nil {
			return err
		}
		k.confirmed = true
	}
	// If a version is newer than the listing of Foci, read Foci again. The version's ID could otherwise lie above a
	// write that came after that listing.
	recent := k.versioned && slices.ContainsFunc(k.listed, func(e entry) bool { return e.time > k.readAt.Add(-time.Millisecond).UnixNano() })
	if k.stale || recent {
		k.readAt = time.Now()
		if k.have, err = k.readHeld(ctx, k.key); err != nil {
			return err
		}
	}
	if k.stale && len(k.listed) == 0 {
		if sync, err := k.findHidden(ctx); !sync {
			return err
		}
	}
	if len(k.listed) > maxVersions || len(k.have) > maxVersions {
		return errTooManyVersions
	}
	if k.versioned {
		slices.Reverse(k.have) // The next attempt reads both lists again.
		source, err := k.skipMirrored(ctx, oldestFirst(k.listed))
		if err != nil {
			return err
		}
		return k.syncVersions(ctx, source)
	}
	return k.syncObject(ctx)
}

const useOverwrite = "; use --overwrite to take the source's state"

// syncObject syncs a key in an unversioned bucket.
func (k *keySync) syncObject(ctx context.Context) error {
	var h *held
	if len(k.have) > 0 {
		h = &k.have[0]
	}
	if len(k.listed) == 0 {
		if h == nil || !h.ours {
			return nil
		}
		return k.removeLeftovers(ctx, []*held{h})
	}
	e := &k.listed[0]
	if h != nil && h.tombstone && k.earlier.has(removedByImport(k.key, h.cursor)) {
		return k.note(ctx, e, k.copyObject(ctx, e, h))
	}
	if (h == nil || h.tombstone) && k.staysDeleted(e) {
		k.reportOn(e, Kept, "the object was deleted in Foci"+useOverwrite)
		return nil
	}
	decision, err := k.decideObject(ctx, e, h)
	if err != nil {
		return err
	}
	switch decision {
	case refreshObject:
		return k.note(ctx, e, k.refresh(ctx, e, h))
	case copyObject:
		return k.note(ctx, e, k.copyObject(ctx, e, h))
	}
	k.reportOn(e, Kept, describeWrite(h)+useOverwrite)
	return k.note(ctx, e, nil)
}

// staysDeleted is called for a version that Foci lacks. It reports whether the version must not be copied again. That
// is the case if an earlier run has handled the version, unless Overwrite is set.
func (k *keySync) staysDeleted(e *entry) bool {
	return !k.Overwrite && k.earlier.has(handled(k.key, e))
}

// note adds a version to the ledger, unless handling the version has failed with err. It returns err.
func (k *keySync) note(ctx context.Context, e *entry, err error) error {
	if f := handled(k.key, e); err == nil && !k.DryRun && !k.earlier.has(f) {
		k.ledger.add(ctx, k.key, f)
	}
	return err
}

func describeWrite(h *held) string {
	verb := "changed"
	if h.marker || h.tombstone {
		verb = "deleted"
	}
	return fmt.Sprintf("the object was %s in Foci at %s", verb, time.Unix(0, h.changed).UTC().Format(time.RFC3339))
}

// syncVersions syncs a key in a versioned bucket.
func (k *keySync) syncVersions(ctx context.Context, source []entry) error {
	p := k.planner(k.readAt)
	pl := p.versions(k.key, source, k.have, 0)
	k.heldBefore = len(k.have) == 0 && (k.history.Reused || slices.ContainsFunc(source, func(e entry) bool { return k.earlier.has(handled(k.key, &e)) }))
	if len(pl.leftovers) > 0 && !k.confirmed {
		return errUnconfirmed
	}
	for i := 0; i < len(pl.steps) && ctx.Err() == nil; i++ {
		s := &pl.steps[i]
		if k.done[s.id] {
			continue
		}
		err := k.syncStep(ctx, s)
		if errors.Is(err, errErased) {
			err = k.restore(ctx, p, source, &pl, i)
		}
		if k.note(ctx, s.entry, err) != nil && k.retries(err) {
			return err
		}
		if k.done[s.id] = true; err != nil {
			k.fail(ctx, s.entry, err)
		}
	}
	if pl.newer != nil {
		k.reportOn(nil, Kept, describeWrite(pl.newer)+", so that version stays current"+useOverwrite)
	}
	return k.removeLeftovers(ctx, pl.leftovers)
}

func (k *keySync) syncStep(ctx context.Context, s *step) error {
	switch {
	case s.copy != nil:
		return k.refresh(ctx, s.entry, s.copy)
	case k.staysDeleted(s.entry):
		k.reportOn(s.entry, Kept, "the version was replaced or deleted in Foci"+useOverwrite)
		return nil
	case s.newID.IsZero():
		return errors.New("the version cannot be added in the source's order without hiding a change in Foci" + useOverwrite)
	}
	return k.copyVersion(ctx, s.entry, s.newID, k.sourceVersioned && s.id == nullID)
}

// restore handles a version whose ID was deleted in Foci. An ID cannot be used again, so restore plans the remaining
// steps with IDs above the deletion, and repeats step i. It does not repeat the step if the deletion counts as a newer
// write, or if the versions would get out of order.
func (k *keySync) restore(ctx context.Context, p *planner, source []entry, pl *plan, i int) error {
	tombstone, err := k.readItem(ctx, k.key)
	if err != nil {
		return err
	}
	empty := len(k.have) == 0 && tombstone != nil && tombstone.tombstone
	outdated := empty && tombstone.cursor.Time < p.cleared || k.heldBefore && tombstone == nil
	inOrder := !slices.ContainsFunc(pl.steps[i:], func(s step) bool { return s.copy != nil })
	switch {
	case !k.Overwrite && len(k.have) > 0 && !slices.ContainsFunc(k.have, func(h held) bool { return h.ours }):
		return errors.New("the version is older than a deletion of the key, or than its first write in Foci" + useOverwrite)
	case !outdated && !k.Overwrite:
		k.reportOn(pl.steps[i].entry, Kept, "the version was deleted in Foci"+useOverwrite)
		return nil
	case !inOrder:
		k.reportOn(pl.steps[i].entry, Kept, "the version was deleted in Foci, and cannot be imported again, because Foci has newer versions")
		return nil
	}
	floor := time.Now().UnixNano()
	if empty {
		floor = max(floor, tombstone.cursor.Time)
	}
	copy(pl.steps[i:], p.versions(k.key, source, k.have, floor).steps[i:])
	return k.syncStep(ctx, &pl.steps[i])
}

// removeLeftovers deletes or reports the copies whose originals are gone.
func (k *keySync) removeLeftovers(ctx context.Context, leftovers []*held) error {
	if k.hidden {
		return nil
	}
	if len(leftovers) > 0 && !k.confirmed {
		return errUnconfirmed
	}
	for _, h := range leftovers {
		f := Finding{Kind: Extra, Key: k.key, Message: "deleted at the source; use --delete to delete the copy too"}
		if k.versioned {
			f.Version = h.id
		}
		switch {
		case !k.Delete && len(k.listed) > 0 && h == &k.have[len(k.have)-1]:
			f.Message = "deleted at the source, so the copy hides the source's current version; use --delete to delete the copy too"
		case !k.Delete:
		case k.incomplete:
			f.Message = "deleted at the source; the copy stays until the key's other versions are imported"
		case !h.untouched() && !k.Overwrite:
			f.Kind, f.Message = Kept, "deleted at the source, but its tags or its ACL were changed in Foci"+useOverwrite
		default:
			f.Kind, f.Message = Removed, ""
			if err := k.remove(ctx, h); errors.Is(err, foci.ErrLocked) {
				f.Kind, f.Message = Extra, "deleted at the source, but object lock protects the copy"
			} else if err != nil {
				return err
			}
		}
		k.report(f)
	}
	return nil
}

func (k *keySync) remove(ctx context.Context, h *held) (err error) {
	switch {
	case k.DryRun:
	case k.versioned:
		if _, err = k.lockSession().RetractVersion(ctx, k.name(), client.VersionID(h.cursor.String())); foci.KindOf(err) == foci.NotFound {
			return nil
		}
	default:
		var tombstone foci.Version
		if tombstone, err = k.session.RemoveIf(ctx, k.name(), client.Condition{IfVersion: h.cursor}); err == nil {
			k.ledger.add(ctx, k.key, removedByImport(k.key, tombstone))
		}
	}
	return err
}

// lockSession returns a session that can override a governance retention if the import may overwrite.
func (k *keySync) lockSession() *client.Session {
	return k.session.With(client.SessionOptions{BypassGovernance: k.Overwrite})
}
