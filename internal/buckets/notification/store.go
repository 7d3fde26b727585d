package notification

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

// spec is the part of a rule that its job keeps in Job.Spec.
type spec struct {
	ARN    string   `json:"arn"`
	Events []string `json:"events"`
	Suffix string   `json:"suffix,omitempty"`
}

// RuleOf returns the rule that a job runs.
func RuleOf(j *job.Job) (Rule, error) {
	var s spec
	if err := json.Unmarshal(j.Spec, &s); err != nil {
		return Rule{}, &foci.Error{Kind: foci.Internal, Where: "job " + j.Name, Msg: "the stored rule is not valid", Err: err, Fix: "remove it", Command: "foci jobs rm"}
	}
	return Rule{ID: j.RuleID(), ARN: s.ARN, Events: s.Events, Prefix: j.Prefix, Suffix: s.Suffix}, nil
}

func rulesOf(jobs []job.Job) (rules []Rule, err error) {
	for i := range jobs {
		r, err := RuleOf(&jobs[i])
		if err != nil {
			return nil, err
		}
		rules = append(rules, r)
	}
	return rules, nil
}

func (r *Rule) spec() []byte {
	text, _ := json.Marshal(spec{r.ARN, r.Events, r.Suffix}) // A spec holds only strings.
	return text
}

// DefaultID returns the ID of a rule that was given none. It depends only on the rule, so a configuration that is put
// twice keeps its IDs.
func (r *Rule) DefaultID() string {
	sum := sha256.Sum256(append(r.spec(), r.Prefix...))
	return fmt.Sprintf("%s-%x", r.Destination(), sum[:4])
}

// Store reads and changes the rules of buckets. It is safe for concurrent use.
type Store struct {
	// Session must have administrator rights, as a node's own session has.
	Session *client.Session
	// MayRemove, if not nil, is called with the job of each rule that an edit would remove or change. Its error
	// fails the edit.
	MayRemove func(*job.Job) error
	// MayTakeOver, if not nil, reports whether the editing user's credentials replace those of an owner of the same name.
	MayTakeOver func(job.Owner) bool
}

// Rules returns the rules of a bucket, sorted by ID.
func (s Store) Rules(ctx context.Context, bucket string) ([]Rule, error) {
	jobs, err := job.Store{Session: s.Session}.Rules(ctx, bucket)
	if err != nil {
		return nil, err
	}
	return rulesOf(jobs)
}

// Edit atomically replaces the rules of a bucket with the result of the change function, which may be called several
// times. A new rule covers the writes that begin after Edit has returned.
//
// The user argument identifies who makes the change, and is zero for an administrator. Each new or changed rule needs a
// destination that allows the user or the bucket; otherwise Edit fails with Denied. An unchanged rule keeps its owner,
// so a user can put back a configuration that includes an administrator's rules.
func (s Store) Edit(ctx context.Context, bucket string, user job.Owner, change func(old []Rule) ([]Rule, error)) error {
	return job.Store{Session: s.Session}.EditRules(ctx, bucket, func(oldJobs []job.Job) (jobs []job.Job, err error) {
		old, err := rulesOf(oldJobs)
		if err != nil {
			return nil, err
		}
		rules, err := change(slices.Clone(old))
		if err != nil {
			return nil, err
		}
		if err := Check(rules); err != nil {
			return nil, err
		}
		for _, r := range rules {
			if r.ID == "" {
				r.ID = r.DefaultID()
			}
			j := job.Job{
				Name: job.RuleName(bucket, r.ID), Kind: job.Notification, Bucket: bucket, Prefix: r.Prefix,
				Destination: r.Destination(), Owner: user, Spec: r.spec(),
			}
			if i := slices.IndexFunc(old, r.Equal); i >= 0 {
				j.DestinationCreated = oldJobs[i].DestinationCreated
				if !s.takesOver(user, oldJobs[i].Owner) {
					j.Owner = oldJobs[i].Owner
				}
			} else if err := s.admit(ctx, &j, &r); err != nil {
				return nil, err
			}
			jobs = append(jobs, j)
		}
		return jobs, s.checkRemovals(oldJobs, old, rules)
	})
}

// checkRemovals calls s.MayRemove for each old rule that the new rules lack. old[i] is the rule of oldJobs[i].
func (s Store) checkRemovals(oldJobs []job.Job, old, rules []Rule) error {
	if s.MayRemove == nil {
		return nil
	}
	for i := range old {
		kept := slices.ContainsFunc(rules, func(r Rule) bool {
			r.ID = cmp.Or(r.ID, r.DefaultID())
			return r.Equal(old[i])
		})
		if kept {
			continue
		}
		if err := s.MayRemove(&oldJobs[i]); err != nil {
			return err
		}
	}
	return nil
}

// takesOver reports whether a user who puts an unchanged rule becomes the rule's recorded owner. A new user does not take
// over the rules of a removed user of the same name, because clients put back all rules whenever they add a rule.
func (s Store) takesOver(user, owner job.Owner) bool {
	isSameUser := user.Name == owner.Name && user.Admin == owner.Admin && !owner.IsRemoved() && (owner.Origin == "" || owner.Origin == user.Origin)
	return isSameUser && (s.MayTakeOver == nil || s.MayTakeOver(owner))
}

// admit checks the bucket and the destination of a new rule.
func (s Store) admit(ctx context.Context, j *job.Job, r *Rule) error {
	b, err := s.Session.StatBucket(ctx, j.Bucket)
	if err != nil {
		return err
	}
	if b.Export != nil {
		return invalid("choose a bucket of objects", "the bucket %s is an export, and changes of files cause no events", j.Bucket)
	}
	if b.FileSystem {
		return invalid("choose a bucket of objects", "the bucket %s holds a file system, whose objects are pages and blocks instead of files", j.Bucket)
	}
	d, err := destination.NewStore(s.Session).Get(ctx, j.Destination)
	switch {
	case foci.KindOf(err) == foci.NotFound && j.Owner.Name != "": // A user must not learn which destinations exist.
		return Permit(&destination.Destination{Name: j.Destination}, j)
	case foci.KindOf(err) == foci.NotFound:
		return invalid("define it with foci destination add", "there is no destination named %s", j.Destination)
	case err != nil:
		return err
	}
	if err := Permit(d, j); err != nil {
		return err
	}
	if err := d.Require(destination.Webhook, destination.NATS); err != nil {
		return err
	}
	if _, kind, _ := ParseARN(r.ARN); kind != string(d.Kind) {
		return invalid("write "+ARN(d.Name, string(d.Kind)), "the destination %s has the kind %s, but the ARN ends in %q", d.Name, d.Kind, kind)
	}
	return nil
}

// Permit fails with Denied unless a destination allows the owner or the bucket of a rule's job. It then calls [job.Job.Bind].
func Permit(d *destination.Destination, j *job.Job) error {
	if j.Owner.Name != "" {
		if err := d.Permit(j.Owner.Name, rights.Rights{}, j.Bucket); err != nil {
			return err
		}
	}
	return j.Bind(d)
}
