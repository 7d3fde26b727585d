package job

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Rules returns the notification rules of a bucket, sorted by name. It omits the rules of a removed bucket with
// the same name.
func (s Store) Rules(ctx context.Context, bucket string) ([]Job, error) {
	all, err := s.List(ctx)
	if all = slices.DeleteFunc(all, func(j Job) bool { return !j.isRuleOf(bucket) }); len(all) == 0 {
		return nil, err
	}
	marker, err := s.Marker(ctx, bucket)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(j Job) bool { return !j.belongsTo(marker) }), nil
}

func (j *Job) isRuleOf(bucket string) bool { return j.Kind == Notification && j.Bucket == bucket }

// belongsTo reports whether the job is defined for the bucket that has the given marker. A restore gives
// markers new versions, so a restored job belongs to any bucket with its bucket's name.
func (j *Job) belongsTo(marker foci.Version) bool { return j.Restored || j.Start.Marker == marker }

// EditRules atomically replaces the notification rules of a bucket with the result of change, which receives
// the present rules and may be called several times. Each rule needs the kind Notification and a name from
// [RuleName].
//
// A new rule continues an old rule with the same prefix in two cases: if their names are equal, or if their
// destinations and settings are equal. The rule then keeps the old rule's position, undelivered events and pause. Any
// other rule covers the writes that begin after EditRules has returned.
func (s Store) EditRules(ctx context.Context, bucket string, change func(old []Job) ([]Job, error)) error {
	return s.edit(ctx, func(all []Job) ([]Job, error) {
		marker, err := s.Marker(ctx, bucket)
		if err != nil {
			return nil, err
		}
		old := slices.DeleteFunc(slices.Clone(all), func(j Job) bool { return !j.isRuleOf(bucket) || !j.belongsTo(marker) })
		rules, err := change(slices.Clone(old))
		if err != nil {
			return nil, err
		}
		if len(rules) == 0 && len(old) == 0 {
			return nil, errUnchanged
		}
		if rules, err = s.continueRules(ctx, bucket, old, rules); err != nil {
			return nil, err
		}
		// The rules of a removed bucket may still be delivering. They stay unless their names are needed.
		all = slices.DeleteFunc(all, func(j Job) bool {
			_, unused := find(rules, j.Name)
			return j.isRuleOf(bucket) && (j.belongsTo(marker) || unused == nil)
		})
		return append(all, rules...), nil
	})
}

// continueRules returns the definitions to store for the wanted rules.
func (s Store) continueRules(ctx context.Context, bucket string, old, wanted []Job) ([]Job, error) {
	rules := slices.Clone(wanted)
	for i := range rules {
		r := &rules[i]
		if err := r.Validate(); err != nil {
			return nil, err
		}
		if _, err := find(rules[:i], r.Name); err == nil || !r.isRuleOf(bucket) {
			return nil, foci.Errorf(foci.Invalid, "rule %q: each rule must have its own ID, and must belong to bucket %s", r.RuleID(), bucket)
		}
		r.ID = ""
	}
	sameName := func(a, b *Job) bool { return a.Name == b.Name }
	sameEvents := func(a, b *Job) bool { return a.Destination == b.Destination && sameJSON(a.Spec, b.Spec) }
	for _, same := range []func(a, b *Job) bool{sameName, sameEvents} {
		for i := range rules {
			r := &rules[i]
			if k := slices.IndexFunc(old, func(o Job) bool { return r.ID == "" && r.sameSource(&o) && same(r, &o) }); k >= 0 {
				o := old[k]
				r.ID, r.Created, r.Start, r.CompareAsked, r.Paused, r.Restored = o.ID, o.Created, o.Start, o.CompareAsked, o.Paused, o.Restored
				r.Resumed = o.Resumed
				old = slices.Delete(old, k, k+1)
			}
		}
	}
	for i := range rules {
		if rules[i].ID == "" {
			if err := s.prepare(ctx, &rules[i]); err != nil {
				return nil, err
			}
		}
	}
	return rules, nil
}

// EndOwner marks the owner of a user's jobs as removed, so that a later user of the same name cannot revive the jobs.
// [Owner.Origin] alone is not enough, because the jobs from releases before 0.7.0 lack that field.
func (s Store) EndOwner(ctx context.Context, user string) error {
	isOwned := func(j Job) bool { return j.Owner.Name == user && !j.Owner.IsRemoved() }
	if all, err := s.List(ctx); !slices.ContainsFunc(all, isOwned) {
		return err
	}
	return s.edit(ctx, func(all []Job) ([]Job, error) {
		for i := range all {
			if isOwned(all[i]) {
				all[i].Owner = Owner{Name: user, Key: removedKey}
			}
		}
		return all, nil
	})
}

// DropFailures gives up the undelivered events of the failing keys that match, and returns the dropped records. The job
// must be a notification rule that is paused and has stopped, because a runner keeps the records in memory.
func (s Store) DropFailures(ctx context.Context, name string, match func(key string) bool) (dropped []Failure, err error) {
	status, err := s.Status(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case status.Kind.Traits().Periodic && !status.Kind.Traits().Bucket:
		return nil, &foci.Error{Kind: foci.Invalid, Where: "job " + name, Msg: status.Kind.Traits().Noun + " has no failing keys", Fix: "run foci jobs show to see why the job fails"}
	case status.Kind != Notification:
		return nil, &foci.Error{Kind: foci.Invalid, Where: "job " + name, Msg: "a mirror cannot skip a key, because its next comparison would find the key again", Fix: "remove the cause, or delete the key from the source"}
	case status.Health != Paused || status.Node != "":
		return nil, &foci.Error{Kind: foci.Invalid, Where: "job " + name, Msg: "the job is not paused", Fix: "run foci jobs pause first"}
	}
	n := record(RetryPrefix, status.ID)
	info, err := s.Session.Stat(ctx, n) // The version is read first, so a runner that starts meanwhile makes the write fail.
	if foci.KindOf(err) == foci.NotFound {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	all, err := s.Failures(ctx, status.ID)
	var kept []Failure
	for _, f := range all {
		if match(f.Key) {
			dropped = append(dropped, f)
		} else {
			kept = append(kept, f)
		}
	}
	if len(dropped) == 0 {
		return nil, err
	}
	text, err := json.Marshal(kept)
	if err == nil {
		_, err = s.Session.Put(ctx, n, bytes.NewReader(text), int64(len(text)), client.PutOptions{IfVersion: info.Version})
	}
	if err != nil {
		return nil, err
	}
	return dropped, nil
}
