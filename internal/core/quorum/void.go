package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
)

// Void removes one version of an object. It runs these stages:
//
//  1. Resolve the current content with a [Read], including read repair.
//  2. Read the complete log with [LogMerge].
//  3. If the version is current, fetch the content that replaces it with [Gather].
//  4. Store one record with a [Write].
//
// A record that replaces the current content does not get its version from the clock. It gets the lowest version above
// all versions that the read saw, so that a concurrent put wins. A second Void of the same version either finds the
// record of the first Void or stores an equivalent record.
type Void struct {
	Stages
	cfg    Config
	id     foci.ID
	name   foci.Name
	target foci.Version
	tries  int

	read    *Read
	history *object.History
	holders map[foci.Version][]foci.Group
	since   foci.Version // since is the version below which the history may be incomplete.
	plan    object.Voiding
	write   *Write
	err     error
}

// maxVoidTries limits how often the current content may change while the log is being read.
const maxVoidTries = 16

// NewVoid returns a machine that removes the given version of an object. cfg.Level applies to the
// write. Reads always use a quorum.
func NewVoid(cfg Config, n foci.Name, target foci.Version) *Void {
	return &Void{cfg: cfg, id: foci.ObjectID(n), name: n, target: target}
}

// Start implements [Machine].
func (v *Void) Start(now time.Duration) Out {
	v.read = NewRead(v.reading(), v.id, 0)
	return v.Begin(now, v.read, v.resolved)
}

// reading returns the configuration for the stages that only read.
func (v *Void) reading() Config {
	cfg := v.cfg
	cfg.Level = foci.Quorum
	return cfg
}

// finish ends the operation without storing a record.
func (v *Void) finish(err error) Out {
	v.err = err
	return v.End()
}

// Replan switches to a newer layout.
func (v *Void) Replan(now time.Duration, p Plan) Out {
	if v.cfg.Plan.Epoch < p.Epoch {
		v.cfg.Plan = p
	}
	return v.Stages.Replan(now, p)
}

// Result returns the version of the void record after Out.Done.
func (v *Void) Result() (foci.Version, error) {
	if v.write == nil {
		return v.plan.Done, v.err
	}
	return v.write.Result()
}

// How returns the plan for removing the version, once it is decided.
func (v *Void) How() object.Voiding { return v.plan }

// Stored returns the record that removes the version, or nil if it has not been sent yet.
func (v *Void) Stored() *record.Record {
	if v.write == nil {
		return nil
	}
	return &v.write.rec
}

// resolved continues once the current content is known and a quorum holds it.
func (v *Void) resolved(now time.Duration) Out {
	if _, err := v.read.Result(); err != nil {
		return v.finish(err)
	}
	if err := v.cfg.CheckAccess(v.name); err != nil {
		return v.finish(err)
	}
	v.history, v.holders = new(object.History), map[foci.Version][]foci.Group{}
	return v.readLog(now, foci.Version{})
}

// readLog reads the log, starting at the given version.
func (v *Void) readLog(now time.Duration, from foci.Version) Out {
	s := NewLogMerge(v.reading(), v.id, from)
	return v.Begin(now, s, func(now time.Duration) Out {
		page, err := s.Result()
		if v.since.Less(page.Since) {
			v.since = page.Since
		}
		for i := range page.Entries {
			e := &page.Entries[i]
			if err == nil {
				err = v.history.Add(&e.Entry, e.Meta)
			}
			v.holders[e.Version] = e.Holders
		}
		switch {
		case err != nil:
			return v.finish(err)
		case page.More:
			return v.readLog(now, page.Next)
		}
		return v.decide(now)
	})
}

// decide plans which record to store, unless the content has changed since it was resolved.
func (v *Void) decide(now time.Duration) (out Out) {
	found, _ := v.read.Result()
	if state := v.history.ReplicaState(foci.Version{Time: foci.MaxTime}); !state.Same(&found.ReplicaState) {
		if v.tries++; v.tries == maxVoidTries {
			return v.finish(&foci.Error{Kind: foci.Busy, Msg: "the object kept changing while its history was being read", Fix: "try again", RetryAfter: 50 * time.Millisecond})
		}
		return v.Start(now)
	}
	how, err := v.history.Plan(v.target)
	switch {
	case err == nil && !how.Done.IsZero(): // the version is already voided; succeed even if it has since been reclaimed
		v.plan.Done = how.Done
		return v.finish(nil)
	case v.target.Less(v.since):
		err = Reclaimed(v.target)
	case err == nil && len(how.Parts) > 0 && how.Parts[0].Version.Less(v.since):
		err = lost(how.Parts[0].Version)
	}
	if err != nil {
		return v.finish(err)
	}
	v.plan = how
	return v.fetch(now)
}

// fetch fetches the content that will become current, and then stores the record.
func (v *Void) fetch(now time.Duration) Out {
	parts := v.plan.Parts
	if len(parts) == 0 {
		return v.store(now, nil)
	}
	g := NewGather(v.reading(), v.id, parts, v.holders)
	return v.Begin(now, g, func(now time.Duration) Out {
		recs, err := g.Result()
		switch {
		case err != nil && foci.KindOf(err) == foci.NotFound:
			return v.finish(lost(parts[len(recs)].Version)) // the part was reclaimed after the log was read
		case err != nil:
			return v.finish(err)
		}
		return v.store(now, recs)
	})
}

// Reclaimed returns the error for a version that is older than the retained history, so that
// part of its content may be gone.
func Reclaimed(v foci.Version) error {
	return &foci.Error{
		Kind: foci.Gone, Msg: "version " + v.String() + " is older than the history that is kept: its space was reclaimed",
		Fix: "keep more history: see [retention] in foci serve --help",
	}
}

// lost is like Reclaimed, but applies to the version that would become current.
func lost(v foci.Version) error {
	return &foci.Error{
		Kind: foci.Gone, Msg: "version " + v.String() + ", which would become current, is older than the history that is kept: its space was reclaimed",
		Fix: "remove the whole object, or keep more history: see [retention] in foci serve --help",
	}
}

// store stores the record.
func (v *Void) store(now time.Duration, recs []record.Record) Out {
	rec, err := v.plan.Record(v.id, v.name, recs)
	if err != nil {
		return v.finish(err)
	}
	if rec.Op == record.OpVoid {
		v.write = NewWrite(v.cfg, rec)
		return v.Begin(now, v.write, nil)
	}
	rec.Version, err = version.Above(v.read.Seen(), v.cfg.Nonce())
	if mutant.On(mutant.VoidByClock) {
		rec.Version, err = version.Next(v.read.Seen(), v.cfg.Clock(), nil, v.cfg.Nonce())
	}
	if err != nil {
		return v.finish(err)
	}
	v.cfg.AddSalt(&rec)
	v.write = NewRepeat(v.cfg, rec)
	return v.Begin(now, v.write, nil)
}
