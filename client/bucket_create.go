package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Every explicit creation of a bucket runs the code in this file. An ordinary bucket needs one write: its marker. Any other
// bucket takes these steps:
//
//  1. Claim the name with a pending marker, which holds a digest of the specification.
//  2. Write the settings that are records.
//  3. If tombstones tie the name to another placement, convert the name; see bucket_placement.go.
//  4. Commit the placement and all other settings in one request to the keepers, if the bucket needs an entry in the layout.
//  5. Replace the pending marker with an empty one.
//
// These invariants make a creation atomic:
//
//  1. A pending marker does not make its bucket exist. The bucket begins to exist at step 4, or at step 5 if it has no entry,
//     and all of its settings are stored by then.
//  2. The marker is only written conditionally, so one specification holds the name at a time.
//  3. Every step can be repeated. A creation with the same digest therefore takes over a claim at once, and finishes it.
//  4. A creator sends no write later than claimWork after its claim. A creation with another digest waits for claimLifetime,
//     and then discards the claim and its records.
//  5. Gateways ignore the ACL until step 5, because a native write can create the bucket beside an abandoned claim. No other
//     record of a claim may grant access.
//
// [Client.CreateBucket] has no records, so step 4 is its only write, and it needs no marker. An unmarked creation
// may first store the publishers.

const (
	claimWork     = 8 * time.Second
	claimLifetime = 10 * time.Second
	// busyPatience limits how long a bucket with the default placement waits for other changes of the layout.
	busyPatience = 30 * time.Second
	busyPause    = 100 * time.Millisecond
	// noWaitReadTimeout limits how long a creation with NoWait waits to read the bucket's S3 records.
	noWaitReadTimeout = 2 * time.Second
)

// ErrBucketExists is the cause of the error with which [Session.MakeBucket] refuses the name of an existing bucket.
var ErrBucketExists = errors.New("the bucket already exists")

// BucketSpec is the complete specification of a new bucket. Its zero value gives the bucket the cluster's defaults.
type BucketSpec struct {
	BucketOptions
	// AdminsPublish prevents users who may only read and write the bucket from making its data public.
	AdminsPublish bool
	// Records holds the bucket's S3 settings. They are stored without validation.
	Records []BucketRecord
	// ForExport creates an empty bucket that holds the name for [Client.AddExport]. Such a bucket gets no placement.
	ForExport bool
	// Unmarked creates the bucket as [Client.CreateBucket] does, with the same errors, so that a full restore can follow.
	// It excludes Records.
	Unmarked bool
}

// BucketRecord is one S3 setting of a bucket, in the form in which a gateway stores it.
type BucketRecord struct {
	Kind string // Kind is a name such as "tags/", "acl/" or "ownership/".
	Data []byte
	Meta string // Meta is the record's metadata, which says how gateways interpret the data.
}

// OrDefault returns the value of [BucketOptions.Encryption] that selects e, or the cluster's default if e is zero.
func (e Encryption) OrDefault() *Encryption {
	if e.IsZero() {
		return nil
	}
	return &e
}

// MakeBucket creates a bucket from a complete specification, and returns the version of the record that marks the bucket as
// existing. It requires administrator rights. If the bucket exists, MakeBucket fails with PreconditionFailed and
// [ErrBucketExists]. A bucket with no options other than its records normally needs no change of the layout.
//
// After an interrupted call, the bucket is either absent or has the whole specification. The call can be repeated at once. A
// call with another specification first waits for up to ten seconds.
//
// The bucket inherits neither the placement nor the settings of a removed bucket with the same name. If tombstones remain
// under the name, MakeBucket may have to move them first, which needs all disks that are involved.
func (s *Session) MakeBucket(ctx context.Context, name string, spec BucketSpec) (foci.Version, error) {
	if err := rights.ValidateUserBucket(name); err != nil {
		return foci.Version{}, err
	}
	k := &creation{s: peer.With(s, peer.Options{Ordinary: true}), name: name, spec: spec, isMarked: !spec.Unmarked}
	err := k.run(ctx)
	return k.marker, err
}

// RegisterBucket is [Session.MakeBucket] with the cluster's defaults, like S3's CreateBucket.
func (s *Session) RegisterBucket(ctx context.Context, name string) (foci.Version, error) {
	return s.MakeBucket(ctx, name, BucketSpec{})
}

// CreateBucket is like [Session.MakeBucket], but always lists the bucket in the layout, and so needs a majority of the
// keepers, which are the nodes that vote on changes of the cluster. A bucket with the cluster's defaults does not need this
// call, because its first object creates it.
//
// CreateBucket fails with Invalid, and changes nothing, if the layout lists the bucket, or if the bucket has objects or S3
// versions. An empty bucket that an S3 client has created gets the options.
func (c *Client) CreateBucket(ctx context.Context, name string, o BucketOptions) error {
	if err := foci.ValidateBucket(name); err != nil {
		return err
	}
	k := &creation{s: c.Session(SessionOptions{}), name: name, spec: BucketSpec{BucketOptions: o}}
	return k.run(ctx)
}

// creation is the state of one call that creates a bucket.
type creation struct {
	s        *Session
	name     string
	spec     BucketSpec
	isMarked bool // isMarked reports whether the bucket gets a marker.
	// settings is the part of the specification that the layout holds besides the placement. It may be nil.
	settings *layout.BucketChange
	// marker is the version of the marker that this call has written last, or zero.
	marker foci.Version
	// isShared reports that the call has taken over a claim. The earlier creator may still be running, so the call must not
	// discard the claim.
	isShared bool
	// mayBeCommitted reports that the call has sent its request to the keepers.
	mayBeCommitted bool
	// isTied reports that tombstones are known to remain under the name.
	isTied      bool
	conversions int // conversions counts the conversions that the call has started.
}

// errAgain makes a creation start over, because the state of the name has changed.
var errAgain = errors.New("the creation must start over")

func (k *creation) run(ctx context.Context) error {
	if err := k.validate(); err != nil {
		return err
	}
	for began := time.Now(); ; {
		err := k.attempt(ctx)
		if errors.Is(err, errAgain) {
			continue
		}
		// S3 clients create many buckets at once, and the keepers accept one change at a time.
		mayWait := k.isMarked && !k.spec.HasPlacement() && !k.spec.DryRun && time.Since(began) < busyPatience
		if foci.KindOf(err) == foci.Busy && mayWait && wait.For(ctx, busyPause+rand.N(busyPause)) {
			continue
		}
		if err != nil {
			k.abandon(ctx, err)
		}
		return err
	}
}

func (k *creation) validate() (err error) {
	o := &k.spec.BucketOptions
	if err := cmp.Or(checkErasure(o.Erasure), checkMinSize(o.ErasureMinSize), layout.Compression(o.Compression).Check()); err != nil {
		return err
	}
	if !k.isMarked && len(k.spec.Records) > 0 {
		return foci.Errorf(foci.Invalid, "bucket %s: a bucket without a marker cannot begin with records", k.name)
	}
	for _, r := range k.spec.Records {
		if !slices.Contains(reserved.Settings, r.Kind) {
			return foci.Errorf(foci.Invalid, "bucket %s: unknown kind of setting %q", k.name, foci.Clip(r.Kind))
		}
	}
	s := BucketSettings{Versioning: o.Versioning, ObjectLock: o.ObjectLock, Encryption: o.Encryption, Quota: o.Quota}
	if s.ObjectLock != nil {
		s.Versioning = cmp.Or(s.Versioning, VersioningEnabled)
	}
	if s != (BucketSettings{}) {
		if k.settings, err = s.change(k.name); err != nil {
			return err
		}
		k.settings.By = peer.OptionsOf(k.s).Requester
	}
	if k.spec.ForExport && k.hasOptions() {
		return foci.Errorf(foci.Invalid, "bucket %s: an export cannot have a placement or settings for objects", k.name)
	}
	return nil
}

// attempt runs the steps once. It returns errAgain after it has waited for a claim or a conversion.
func (k *creation) attempt(ctx context.Context) error {
	left, err := k.readRecords(ctx)
	if left == nil && err == nil {
		return k.commit(ctx, k.request(k.layout()))
	}
	if err != nil {
		return err
	}
	isResumed := k.isMarked && left.isPending && bytes.Equal(left.claim, k.digest())
	if isResumed && k.s.client.HasBucket(k.name) && !k.spec.DryRun && !k.spec.NoWait {
		if err := k.s.client.AwaitBucket(ctx, k.name); err == nil && !k.isOwnEntry() {
			return k.errExists()
		}
		k.marker, k.isShared = left.marker, k.isShared || left.marker != k.marker
		return k.finish(ctx)
	}
	if err := k.prepareName(ctx, left, isResumed); err != nil {
		return err
	}
	needsEntry := k.needsEntry() // The reads have refreshed an outdated layout.
	if !needsEntry && len(k.spec.Records) == 0 && !k.spec.DryRun {
		return k.markOrdinary(ctx, left.marker)
	}
	if err := k.checkPlacement(ctx, left.marker); err != nil {
		return err
	}
	work := ctx
	if k.isMarked && !k.spec.DryRun {
		var cancel context.CancelFunc
		work, cancel = context.WithTimeout(ctx, claimWork)
		defer cancel()
		err = k.claim(work, left.marker)
	} else if k.spec.AdminsPublish && !k.spec.DryRun && !k.s.client.HasBucket(k.name) { // The record only restricts, so it needs no claim.
		who := strings.NewReader(reserved.AdminsPublish)
		_, err = k.s.Put(ctx, reserved.Name(reserved.Publishing, k.name), who, who.Size(), PutOptions{})
	}
	if err != nil {
		return err
	}
	if needsEntry || k.needsEntry() {
		if err := k.place(ctx, work); err != nil {
			return err
		}
	}
	if k.spec.DryRun {
		return nil
	}
	return k.finish(ctx)
}

// checkPlacement refuses an impossible placement before the first claim of a name. A discarded claim leaves a tombstone,
// and a cluster with a tombstone is no longer empty enough for a restore.
func (k *creation) checkPlacement(ctx context.Context, marker foci.Version) error {
	if _, isListed := k.layout().Buckets[k.name]; isListed || !k.isMarked && !k.spec.AdminsPublish || k.spec.DryRun || !marker.IsZero() || !k.hasOptions() {
		return nil
	}
	trial := *k
	trial.spec.DryRun = true
	return trial.place(ctx, ctx)
}

// isOwnEntry reports whether the bucket's entry in the layout can come from the specification. A claim does not exclude
// [Client.CreateBucket], or a first write and a change of settings, and those calls also make entries.
func (k *creation) isOwnEntry() bool {
	o, b := &k.spec.BucketOptions, k.s.client.Bucket(k.name)
	lacks := o.ObjectLock != nil && b.ObjectLock == nil || o.Versioning != VersioningOff && o.Versioning != b.Versioning ||
		o.Encryption != nil && *o.Encryption != b.Encryption || o.Retention != nil && b.Retention == nil ||
		o.Erasure != "" && (o.Erasure == ErasureOff) != (b.Erasure == nil)
	return !lacks && o.FileSystem == b.FileSystem
}

func (k *creation) layout() *layout.Snapshot { return k.s.client.layout.Load() }

// readRecords returns nil without an error if a removed bucket is to be recreated with NoWait during an outage of the default
// groups.
func (k *creation) readRecords(ctx context.Context) (*s3Records, error) {
	entry, isListed := k.layout().Buckets[k.name]
	if !isListed || entry.Implicit || !k.spec.NoWait || len(k.spec.Records) > 0 {
		return k.s.readS3Records(ctx, k.name)
	}
	ctx, cancel := context.WithTimeout(ctx, noWaitReadTimeout)
	defer cancel()
	left, err := k.s.readS3Records(ctx, k.name)
	if foci.KindOf(err) == foci.NoQuorum {
		return nil, nil
	}
	return left, err
}

// prepareName fails if the name is in use. Otherwise it removes the records that an earlier bucket or another creation has left.
func (k *creation) prepareName(ctx context.Context, left *s3Records, isResumed bool) error {
	exists, err := k.checkName(ctx, left)
	if err == nil && !exists {
		err = k.s.checkBucketQuotas(ctx, k.name)
	}
	if err != nil || exists || isResumed || k.spec.DryRun {
		return err
	}
	if !left.isPending {
		return left.discard(ctx)
	}
	if remaining := time.Until(time.Unix(0, left.marker.Time).Add(claimLifetime)); remaining > 0 {
		if !wait.For(ctx, busyPause) {
			return &foci.Error{Kind: foci.Busy, Where: "bucket " + k.name, Msg: "another client is creating the bucket", Fix: "try again"}
		}
		return errAgain
	}
	return cmp.Or(left.discard(ctx), errAgain)
}

// checkName fails if the bucket exists in a way that forbids the creation. Otherwise it reports whether the bucket exists.
func (k *creation) checkName(ctx context.Context, left *s3Records) (exists bool, err error) {
	if k.isMarked {
		if exists, err = left.bucketExists(ctx); exists {
			return true, k.errExists()
		}
		return false, err
	}
	c := k.s.client
	if entry, isListed := k.layout().Buckets[k.name]; k.spec.FileSystem {
		err = c.checkNewFileSystem(ctx, k.name)
	} else if !isListed || entry.Implicit { // For a listed bucket, the node gives a more precise error.
		err = k.s.requireEmpty(ctx, k.name, false, "already exists", "use another name")
	}
	if err = cmp.Or(err, left.refuseVersions("already exists")); err != nil {
		return false, err
	}
	if k.spec.NoWait && !left.hasSettings() && !left.hasUploads() { // A listing would wait for the former groups.
		return c.HasBucket(k.name) || !left.marker.IsZero() && !left.isPending, nil
	}
	return left.bucketExists(ctx)
}

func (k *creation) errExists() error {
	return &foci.Error{
		Kind: foci.PreconditionFailed, Where: "bucket " + k.name, Err: foci.Cause(ErrBucketExists),
		Msg: ErrBucketExists.Error(), Fix: "use another name",
	}
}

// digest identifies the specification, without the options that only control the call.
func (k *creation) digest() []byte {
	spec := k.spec
	spec.Why, spec.DryRun, spec.AcceptLowerRedundancy = "", false, false
	text, _ := json.Marshal([]any{spec, k.settings}) // These types always encode.
	sum := sha256.Sum256(text)
	return sum[:]
}

// putMarker replaces one version of the marker, which is zero if there is no marker.
func (k *creation) putMarker(ctx context.Context, content []byte, replaced foci.Version) error {
	o := PutOptions{IfAbsent: replaced.IsZero(), IfVersion: replaced}
	if k.spec.AdminsPublish {
		o.Meta = Meta([]byte(reserved.AdminsPublish))
	}
	made, err := k.s.Put(ctx, reserved.Name(reserved.Marker, k.name), bytes.NewReader(content), int64(len(content)), o)
	if foci.KindOf(err) == foci.PreconditionFailed {
		if peer.OptionsOf(k.s).Watch != nil { // A watched session makes its writes depend on its first reads.
			return k.errExists()
		}
		return errAgain
	}
	if err == nil {
		k.marker = made.Version
	}
	return err
}

// markOrdinary creates a bucket that consists of its marker alone.
func (k *creation) markOrdinary(ctx context.Context, replaced foci.Version) error {
	if err := k.putMarker(ctx, nil, replaced); err != nil {
		return err
	}
	// Check the quotas after writing the marker: if two buckets are created concurrently, at least one creator then
	// sees the other's marker. The check ignores cancellation. Otherwise a caller could disconnect and keep a bucket
	// that exceeds the quota.
	ctx = context.WithoutCancel(ctx)
	err := k.s.checkBucketQuotas(ctx, k.name)
	if err == nil && k.needsEntry() { // The write has fetched a newer layout.
		err = errAgain
	}
	if err == nil {
		return nil
	}
	_, undoErr := k.s.RemoveIf(ctx, reserved.Name(reserved.Marker, k.name), Condition{IfVersion: k.marker})
	k.marker = foci.Version{}
	return cmp.Or(undoErr, err)
}

// claim performs steps 1 and 2.
func (k *creation) claim(ctx context.Context, replaced foci.Version) error {
	k.isShared = k.isShared || !replaced.IsZero() && replaced != k.marker
	if err := k.putMarker(ctx, k.digest(), replaced); err != nil {
		return err
	}
	if err := k.s.checkBucketQuotas(ctx, k.name); err != nil { // The claims of concurrent creators count too.
		return err
	}
	for _, r := range k.spec.Records {
		o := PutOptions{Meta: Meta([]byte(r.Meta))}
		if _, err := k.s.Put(ctx, reserved.Name(r.Kind, k.name), bytes.NewReader(r.Data), int64(len(r.Data)), o); err != nil {
			return err
		}
	}
	return nil
}

// commit performs step 4.
func (k *creation) commit(ctx context.Context, q *status.BucketRequest) error {
	c, epoch := k.s.client, k.layout().Epoch
	k.mayBeCommitted = true
	err := c.changeBucket(ctx, q, &k.spec.BucketOptions)
	if foci.KindOf(err) == foci.Invalid && k.isMarked && !k.spec.DryRun && !k.marker.IsZero() {
		// An earlier creator may just have committed, or an earlier attempt of this request whose response was lost.
		_ = c.peer.AwaitLayout(ctx, epoch+1, c.peer.Now()+time.Second)
		if c.HasBucket(k.name) {
			return errAgain
		}
	}
	return err
}

// finish waits until the layout's part of the specification is in effect, and then performs step 5.
func (k *creation) finish(ctx context.Context) error {
	c := k.s.client
	if k.spec.NoWait && k.layout().Buckets[k.name].Creating != nil { // The creation may still be undone, so the marker stays pending.
		return nil
	}
	if !k.spec.NoWait && (k.hasOptions() || c.HasBucket(k.name)) {
		if err := k.awaitEntry(ctx); err != nil {
			return err
		}
	}
	if !k.isMarked {
		return nil
	}
	return k.putMarker(ctx, nil, k.marker)
}

func (k *creation) awaitEntry(ctx context.Context) error {
	c := k.s.client
	c.peer.AwaitConnected(ctx, c.layout.Epoch())
	err := c.AwaitBucket(ctx, k.name)
	switch lock := k.layout().Buckets[k.name].ObjectLock; {
	case foci.KindOf(err) == foci.Invalid && !k.isTied: // A removal may have left a tombstone after the listing.
		k.isTied = true
		if tied := k.s.requireEmpty(ctx, k.name, true, "", ""); foci.KindOf(tied) == foci.Invalid {
			return errAgain
		}
		return err // The creation was canceled.
	case err != nil:
		return err
	case lock.Pending && k.spec.ObjectLock != nil: // Setting the lock again confirms it as soon as all nodes enforce it.
		change := &layout.BucketChange{Name: k.name, ObjectLock: k.settings.ObjectLock, By: k.settings.By}
		return c.peer.SetBucket(ctx, change, cmp.Or(k.spec.Why, peer.DefaultWhy), c.watch())
	case k.spec.FileSystem || k.settings != nil:
		return c.awaitOwners(ctx, k.name)
	}
	return nil
}

// abandon discards the call's own claim after a failure, so that the next creation need not wait. If that fails, or if the
// keepers may still commit the request, the claim expires.
func (k *creation) abandon(ctx context.Context, cause error) {
	if k.marker.IsZero() || k.isShared || foci.KindOf(cause) == foci.OutcomeUnknown || k.s.client.HasBucket(k.name) {
		return
	}
	if k.mayBeCommitted && len(k.spec.Records) > 0 { // The client's layout may be outdated, and a bucket must not lose its policy.
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), claimWork)
	defer cancel()
	if left, err := k.s.readS3Records(ctx, k.name); err == nil && left.isPending && left.marker == k.marker {
		_ = left.discard(ctx)
	}
}
