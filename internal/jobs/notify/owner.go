package notify

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// DenyList returns an error for a principal that the node refuses to serve.
type DenyList func(rights.Principal) error

// ownerCheck stops the rule of a user who may not list the bucket any more. It is safe for concurrent use.
type ownerCheck struct {
	job     *job.Job
	denied  DenyList
	users   account.Users
	buckets *catalog.Catalog

	mu        wait.Mutex
	allowedAt time.Time // allowedAt is when the last successful check began.
}

func newOwnerCheck(s *client.Session, j *job.Job, denied DenyList) *ownerCheck {
	return &ownerCheck{job: j, denied: denied, users: account.Users{Session: s}, buckets: catalog.New(s, time.Now)}
}

// permit fails unless the rule may send an event. It caches a success for as long as a gateway caches a user.
func (o *ownerCheck) permit(ctx context.Context) error {
	if o.job.Owner.Name == "" {
		return nil
	}
	asked := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	if asked.Sub(o.allowedAt) < account.CacheTTL {
		return nil
	}
	began := time.Now()
	err := o.check(ctx)
	switch {
	case err == nil:
		o.allowedAt = began
	case o.job.Owner.IsRemoved() && foci.KindOf(err) == foci.Denied:
		return &foci.Error{
			Kind: foci.Denied, Msg: fmt.Sprintf("the rule's owner %s was removed, and a new user of that name does not inherit the rule", o.job.Owner.Name),
			Fix: "remove the rule and add it again, or take it over by adding the same rule with foci notify add",
		}
	case o.job.Owner.RequiredKey() != "" && (errors.Is(err, account.ErrRevoked) || errors.Is(err, account.ErrExpired)):
		return &foci.Error{
			Kind: foci.Denied, Msg: fmt.Sprintf("the access key with which %s added the rule was removed or has expired, or the user is disabled", o.job.Owner.Name),
			Fix: "put the rule again with another key, remove the rule, or take it over by adding the same rule with foci notify add",
		}
	case foci.KindOf(err) == foci.Denied || errors.Is(err, s3err.AccessDenied):
		return &foci.Error{
			Kind: foci.Denied, Msg: fmt.Sprintf("the rule's owner %s was removed, is disabled or denied, or may not list the bucket", o.job.Owner.Name),
			Fix: "restore the user's access, remove the rule, or take it over by adding the same rule with foci notify add",
		}
	}
	return err
}

func (o *ownerCheck) check(ctx context.Context) error {
	owner := &o.job.Owner
	if err := o.denied(rights.Client(owner.Name)); err != nil {
		return err
	}
	user, err := o.users.PresentOwner(ctx, owner)
	if err != nil {
		return err
	}
	return access.MayStillList(ctx, o.buckets, user, owner.Conditions, o.job.Bucket)
}
