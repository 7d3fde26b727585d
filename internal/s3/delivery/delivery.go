// Package delivery finds and removes the notification rules and access logs that a user's keys have set.
//
// A rule or a log runs with the rights of its user, so it survives the rotation of the key that set it. It also survives
// the removal of a stolen key, so each interface that removes a key shows the key's deliveries, and can remove them.
// All functions need a session with administrator rights.
package delivery

import (
	"context"
	"errors"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/accesslog"
)

// Delivery is a notification rule or an access log.
type Delivery struct {
	Bucket string `json:"bucket"`
	Rule   string `json:"rule,omitempty"` // Rule is the ID of a notification rule, and is empty for an access log.
	Target string `json:"target"`         // Target is the rule's destination, or the log's target bucket.

	owner job.Owner
	job   *job.Job // job is nil for an access log.
}

// String describes the delivery.
func (d Delivery) String() string {
	if d.job == nil {
		return fmt.Sprintf("the access log of bucket %s, which goes to bucket %s", d.Bucket, d.Target)
	}
	return fmt.Sprintf("the notification rule %q of bucket %s, which goes to destination %s", d.Rule, d.Bucket, d.Target)
}

// OfUser returns the deliveries that a user has set. After an error, it still returns those that it has found.
func OfUser(ctx context.Context, s *client.Session, user string) ([]Delivery, error) {
	return find(ctx, s, func(o job.Owner) bool { return (o.Name == user || o.Admin == user) && !o.IsRemoved() })
}

// OfKey is like [OfUser] for the deliveries that a named key has set. It fails with NotFound if there is no such key.
func OfKey(ctx context.Context, s *client.Session, user, name string) ([]Delivery, error) {
	key, err := account.Users{Session: s}.Key(ctx, user, name)
	if err != nil {
		return nil, err
	}
	return find(ctx, s, key.HasSet)
}

func find(ctx context.Context, s *client.Session, matches func(job.Owner) bool) (found []Delivery, err error) {
	jobs, jobsErr := job.Store{Session: s}.List(ctx)
	for _, j := range jobs {
		if j.Kind == job.Notification && matches(j.Owner) {
			found = append(found, Delivery{j.Bucket, j.RuleID(), j.Destination, j.Owner, &j})
		}
	}
	logs, err := accesslog.Find(ctx, s, matches)
	for _, l := range logs {
		found = append(found, Delivery{Bucket: l.Bucket, Target: l.TargetBucket, owner: l.Owner})
	}
	return found, errors.Join(jobsErr, err)
}

// Remove removes deliveries. A rule's undelivered events are lost.
func Remove(ctx context.Context, s *client.Session, all []Delivery) (err error) {
	for _, d := range all {
		if d.job == nil {
			err = errors.Join(err, accesslog.Remove(ctx, s, d.Bucket))
		} else {
			err = errors.Join(err, job.Store{Session: s}.Retire(ctx, d.job))
		}
	}
	return err
}

// RemoveKey removes a named key, and returns the deliveries that the key has set. It removes them if withDeliveries is
// set, and otherwise they continue. It fails with NotFound if there is no such key.
func RemoveKey(ctx context.Context, s *client.Session, user, name string, withDeliveries bool) ([]Delivery, error) {
	users := account.Users{Session: s}
	return EndKey(ctx, s, user, name, withDeliveries, func() error { return users.RemoveKey(ctx, user, name) })
}

// EndKey is like [RemoveKey], but calls the function end to remove the key or to replace its secret.
func EndKey(ctx context.Context, s *client.Session, user, name string, withDeliveries bool, end func() error) ([]Delivery, error) {
	key, lookupErr := account.Users{Session: s}.Key(ctx, user, name)
	// The key ends first, so that no other failure keeps a stolen key alive, and so that a thief cannot add a delivery
	// after the listing.
	if err := end(); err != nil {
		return nil, err
	}
	if lookupErr != nil {
		return nil, Unfinished(lookupErr)
	}
	all, err := find(ctx, s, key.HasSet)
	if withDeliveries {
		return all, Unfinished(errors.Join(err, Remove(ctx, s, all)))
	}
	for _, d := range all {
		err = errors.Join(err, d.release(ctx, s, name))
	}
	return all, Unfinished(err)
}

// Unfinished returns the error for deliveries that could not be listed or changed after their key has ended, or nil.
func Unfinished(err error) error {
	if err == nil {
		return nil
	}
	return &foci.Error{
		Kind: foci.KindOf(err), Msg: "the key has ended, but its notification rules and access logs were not all examined", Err: err,
		Fix: "review them with foci notify ls and foci bucket logging",
	}
}

// release lets a delivery continue without its key, if the delivery still depends on that key; see [job.Owner.KeyName].
func (d Delivery) release(ctx context.Context, s *client.Session, keyName string) error {
	id := d.owner.RequiredKey()
	if id == "" {
		return nil
	}
	change := func(o *job.Owner) {
		if o.Key == id {
			o.KeyName = keyName
		}
	}
	if d.job == nil {
		return accesslog.EditOwner(ctx, s, d.Bucket, change)
	}
	_, err := job.Store{Session: s}.Update(ctx, d.job.Name, func(j *job.Job) error {
		change(&j.Owner)
		return nil
	})
	return err
}
