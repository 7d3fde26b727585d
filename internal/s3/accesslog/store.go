package accesslog

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Status is a bucket's setting and its owner.
type Status struct {
	Setting
	// Owner is the name of the user with whose rights the logs are delivered.
	Owner string `json:"owner"`
}

// Get returns a bucket's setting, or nil if logging is off. Like the other functions of this package, it needs a session
// with administrator rights.
func Get(ctx context.Context, s *client.Session, bucket string) (*Status, error) {
	r, err := cluster{session: s}.read(ctx, bucket)
	if r == nil {
		return nil, err
	}
	return &Status{r.Setting, r.Owner.Name}, nil
}

// Verify checks that a bucket's stored setting, if there is one, can deliver logs at present. It fails with Denied if the
// owner has lost access or was replaced, and with Invalid if the target was removed or replaced. Call [Set] to bind the
// setting to the present user and target.
func Verify(ctx context.Context, s *client.Session, bucket string) error {
	c := cluster{session: s}
	r, err := c.read(ctx, bucket)
	if r == nil {
		return err
	}
	return c.verify(ctx, bucket, r)
}

// verify fails with a *refusal if a record's owner or target prevents deliveries.
func (c cluster) verify(ctx context.Context, bucket string, r *record) error {
	if err := c.authorize(ctx, bucket, r, r.SampleName(bucket)); err != nil {
		return err
	}
	return c.requireTarget(ctx, r)
}

// Set turns on or replaces a bucket's logging, with a stored user as the owner. It fails with NotFound if the bucket or the
// user does not exist, with Denied unless the user may list the bucket and write to the target prefix, and with Invalid for an
// unusable setting or target. Gateways follow the change within a second.
func Set(ctx context.Context, s *client.Session, bucket string, setting Setting, user string) error {
	origin, err := account.Users{Session: s}.Origin(ctx, account.Identity{User: user})
	if err != nil {
		return err
	}
	// Policies see the owner as a client with TLS and without an address.
	conditions := map[string]string{"aws:securetransport": "true", iam.TLSVersion: "1.3"}
	r := &record{Setting: setting, Owner: job.Owner{Name: user, Conditions: conditions}, OwnerOrigin: origin}
	r.ByAdmin = true
	return cluster{session: s}.write(ctx, bucket, r)
}

// Restart is like [Set], but keeps the stored owner if that owner is the given user and still has access. Set cannot
// always recreate such an owner: the owner may be a derived key pair, which Set refuses, or its access may depend on
// the conditions of its original request.
func Restart(ctx context.Context, s *client.Session, bucket string, setting Setting, user string) error {
	c := cluster{session: s}
	r, err := c.read(ctx, bucket)
	if err != nil && foci.KindOf(err) != foci.Corrupt {
		return err
	}
	if r != nil && r.Owner.Name == user {
		r.Setting, r.ByAdmin = setting, true
		if err := c.write(ctx, bucket, r); foci.KindOf(err) != foci.Denied {
			return err
		}
	}
	return Set(ctx, s, bucket, setting, user)
}

// EditOwner changes the owner of a bucket's log, if there is a log. It does not authorize the owner again.
func EditOwner(ctx context.Context, s *client.Session, bucket string, change func(*job.Owner)) error {
	c := cluster{session: s}
	version, err := c.catalog().Version(ctx, bucket, catalog.Logging)
	if err != nil {
		return err
	}
	r, err := c.read(ctx, bucket)
	if r == nil {
		return err
	}
	change(&r.Owner)
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return c.catalog().StoreIf(ctx, bucket, catalog.Logging, text, version)
}

// Remove turns a bucket's logging off. It succeeds if logging is already off.
func Remove(ctx context.Context, s *client.Session, bucket string) error {
	return catalog.New(s, time.Now).Remove(ctx, bucket, catalog.Logging)
}

// cluster implements [storage]. It caches nothing, so each decision uses the present records.
type cluster struct {
	session *client.Session
	denied  func(rights.Principal) error // denied is the node's deny list, or nil.
}

func (c cluster) catalog() *catalog.Catalog { return catalog.New(c.session, time.Now) }

func (c cluster) enabled() bool { return peer.Of(c.session.Client()).Layout() != nil }

func (c cluster) read(ctx context.Context, bucket string) (*record, error) {
	text, info, err := c.catalog().ReadWithInfo(ctx, bucket, catalog.Logging)
	if err != nil || text == nil {
		return nil, err
	}
	r, err := parseRecord(bucket, text)
	if err != nil {
		return nil, err
	}
	r.version = info.Written.String()
	if r.TargetBucket == bucket { // The record belongs to the present bucket, even if a restore has given it a new marker.
		if r.TargetMarker, err = c.catalog().Marker(ctx, bucket); r.TargetMarker == "" {
			return nil, err
		}
	}
	return r, nil
}

// hasTarget reports whether the bucket for which a record was written still exists.
func (c cluster) hasTarget(ctx context.Context, r *record) (bool, error) {
	marker, err := c.catalog().Marker(ctx, r.TargetBucket)
	return marker == r.TargetMarker, err
}

// check validates and authorizes a new record.
func (c cluster) check(ctx context.Context, bucket string, r *record) error {
	if err := r.Validate(bucket); err != nil {
		return err
	}
	if _, err := c.session.StatBucket(ctx, bucket); err != nil {
		return err
	}
	// Authorize first, so that a user cannot learn which buckets exist.
	if err := c.authorize(ctx, bucket, r, r.SampleName(bucket)); err != nil {
		return err
	}
	switch target, err := c.session.StatBucket(ctx, r.TargetBucket); {
	case foci.KindOf(err) == foci.NotFound:
		return badTarget(r.TargetBucket, "there is no such bucket", "create the bucket first")
	case err != nil:
		return err
	case target.Export != nil:
		return badTarget(r.TargetBucket, "the bucket is a read-only export of a file system", "choose a bucket of objects")
	case target.FileSystem:
		return badTarget(r.TargetBucket, "the bucket holds a file system", "choose a bucket of objects")
	}
	return nil
}

// write checks a new record, binds it to its target and stores it.
func (c cluster) write(ctx context.Context, bucket string, r *record) (err error) {
	if err := c.check(ctx, bucket, r); err != nil {
		return err
	}
	buckets := c.catalog()
	if r.TargetMarker, err = buckets.EnsureMarker(ctx, r.TargetBucket); err != nil {
		return err
	}
	if r.TargetMarker == "" {
		return &foci.Error{Kind: foci.Busy, Msg: "the target bucket is being removed", Fix: "try again"}
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return buckets.Store(ctx, bucket, catalog.Logging, text)
}

// authorize fails unless the record's owner may list the bucket and may write the object n. The owner needs to be
// allowed to list because the logs reveal the bucket's keys.
func (c cluster) authorize(ctx context.Context, bucket string, r *record, n foci.Name) error {
	owner, buckets := &r.Owner, c.catalog()
	if c.denied != nil && c.denied(rights.Client(owner.Name)) != nil {
		return denied("user %s is on the deny list", owner.Name)
	}
	users := account.Users{Session: c.session}
	user, err := users.Present(ctx, owner.Name, owner.Rights, owner.RequiredKey(), time.Now())
	if err == nil {
		err = users.RequireOrigin(ctx, owner.Name, r.OwnerOrigin)
	}
	if foci.KindOf(err) == foci.Denied {
		return denied("user %s has no access (%v)", owner.Name, err)
	}
	if err != nil {
		return err
	}
	err = access.MayStillList(ctx, buckets, user, owner.Conditions, bucket)
	if errors.Is(err, s3err.AccessDenied) {
		return denied("user %s may not list bucket %s, whose keys the logs reveal", owner.Name, bucket)
	}
	if err != nil {
		return err
	}
	err = access.MayStillPut(ctx, buckets, user, owner.Conditions, n)
	if errors.Is(err, s3err.AccessDenied) {
		return denied("user %s may not write %q in bucket %s", owner.Name, n.Key, n.Bucket)
	}
	return err
}

// requireTarget fails unless the target is the bucket for which the record was written.
func (c cluster) requireTarget(ctx context.Context, r *record) error {
	same, err := c.hasTarget(ctx, r)
	if err == nil && !same {
		return badTarget(r.TargetBucket, "the bucket was removed after the logging was set", "create the bucket if it is missing, and set the logging again")
	}
	return err
}

func (c cluster) readForCache(ctx context.Context, bucket string) (*record, error) {
	c.session = peer.With(c.session, peer.Options{Witnesses: true})
	return c.read(ctx, bucket)
}
