package importer

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// bucket is the import of one bucket.
type bucket struct {
	*run
	from, to string // from and to are the bucket's names at the source and in Foci.

	// These fields are set before the first key is copied.
	origin          origin
	history         *history
	ledger          *ledger
	target          client.Bucket // target is the bucket in Foci. A dry run does not update it.
	sourceVersioned bool
	sourceLocked    bool
	versioned       bool // versioned reports that the bucket in Foci keeps versions, or would do so after a dry run.
	sourceHasACLs   bool
	owners          map[string]owner // owners caches the results of [bucket.ownerOf].

	search    keySearch
	failures  atomic.Int64
	reported  sync.Map     // reported has the messages that reportOnce has passed on.
	tagProbes atomic.Int64 // tagProbes counts the requests for the tags of objects that seemed to have none.
	hiddenTag atomic.Bool  // hiddenTag reports that the source does not announce tags in its responses.
	noTags    atomic.Bool  // noTags reports that the source does not support tags.
}

func (b *bucket) report(f Finding) {
	f.Bucket = b.from
	if f.MayLackData() {
		b.failures.Add(1)
	}
	b.run.report(f)
}

func (b *bucket) reportf(kind Kind, format string, args ...any) {
	b.report(Finding{Kind: kind, Message: fmt.Sprintf(format, args...)})
}

// reportOnce reports a finding that many objects would repeat. The set of messages must be small.
func (b *bucket) reportOnce(kind Kind, message string) {
	if _, repeated := b.reported.LoadOrStore(message, nil); !repeated {
		b.report(Finding{Kind: kind, Message: message})
	}
}

// CheckBucketName fails with Invalid unless an import can write to a bucket of that name.
func CheckBucketName(name string) error {
	if rights.IsReserved(name) {
		return foci.Errorf(foci.Invalid, "bucket %q: Foci reserves this name", foci.Clip(name))
	}
	return foci.ValidateBucket(name)
}

// copyAll imports the bucket's settings and then its objects.
func (b *bucket) copyAll(ctx context.Context) error {
	if err := CheckBucketName(b.to); err != nil {
		return fmt.Errorf("%w; choose another name with foci import %s/%s NEW-NAME", err, b.source.name, b.from)
	}
	b.Progress.position.Store(&b.from)
	for _, err := range b.source.list(ctx, b.from, listing{prefix: b.Prefix, pageSize: 1}) {
		if err != nil { // A missing bucket must not look like a bucket without settings.
			return err
		}
		break
	}
	want, err := b.readLayoutSettings(ctx)
	if err != nil {
		return err
	}
	if err := b.open(ctx, &want); err != nil {
		return err
	}
	b.Progress.buckets.Add(1)
	if b.hasIdentities && b.history.Shared {
		b.reportf(Access, "the imported policies also cover the objects that bucket %s had before the import", b.to)
	}
	if err := b.copyLayoutSettings(ctx, &want); err != nil {
		return err
	}
	if err := b.copyAccess(ctx); err != nil {
		return err
	}
	b.copyDocuments(ctx)
	b.listUnsupported(ctx)
	if err := b.checkPrefix(ctx); err != nil {
		return err
	}
	if err := b.walk(ctx); err != nil {
		return err
	}
	b.copyQuota(ctx)
	if b.EnableLifecycle {
		b.enableLifecycle(ctx)
	}
	return nil
}

// layoutSettings are the source's settings that Foci keeps in its layout. Objects cannot be imported without them.
type layoutSettings struct {
	versioning client.Versioning
	lock       *client.BucketLock // lock is nil without object lock.
	encryption client.Encryption
}

func (b *bucket) readLayoutSettings(ctx context.Context) (s layoutSettings, err error) {
	text, err := b.source.setting(ctx, b.from, "versioning", "VersioningConfiguration")
	var config struct{ Status string }
	if text != nil {
		err = xml.Unmarshal(text, &config)
	}
	if err != nil {
		return s, fmt.Errorf("cannot read the versioning state: %w", err)
	}
	switch config.Status {
	case s3xml.Enabled:
		s.versioning = client.VersioningEnabled
	case "Suspended":
		s.versioning = client.VersioningSuspended
	}
	if b.sourceVersioned = s.versioning != client.VersioningOff; b.sourceVersioned {
		if s.lock, err = b.readLock(ctx); err != nil {
			return s, fmt.Errorf("cannot read the object lock configuration: %w", err)
		}
	}
	b.sourceLocked = s.lock != nil
	s.encryption, err = b.readEncryption(ctx)
	return s, err
}

func (b *bucket) readLock(ctx context.Context) (*client.BucketLock, error) {
	text, err := b.source.setting(ctx, b.from, "object-lock", "ObjectLockConfiguration")
	if err != nil || !bytes.Contains(text, []byte(">"+s3xml.Enabled+"<")) {
		return nil, err
	}
	d, err := s3xml.ReadLockConfiguration(bytes.NewReader(text))
	return &client.BucketLock{Mode: objmeta.ModeOf(d.Mode), Days: d.Days, Years: d.Years}, err
}

// readEncryption returns the default encryption that the bucket needs in Foci.
func (b *bucket) readEncryption(ctx context.Context) (client.Encryption, error) {
	var config struct{ Rule s3xml.EncryptionRule }
	text, _ := b.readDocument(ctx, "the default encryption", "encryption", "ServerSideEncryptionConfiguration")
	if text == nil {
		return client.Encryption{}, nil
	}
	if err := xml.Unmarshal(text, &config); err != nil {
		return client.Encryption{}, fmt.Errorf("cannot read the default encryption: %w", err)
	}
	if config.Rule.BlocksCustomerKeys() {
		b.reportf(Omitted, "the encryption rule that blocks SSE-C; set it with PutBucketEncryption")
	}
	switch d := config.Rule.Default; {
	case d == nil:
	case !b.Encryption.IsZero():
		return b.Encryption, nil
	case !b.masterKey(d.KMSMasterKeyID).IsZero():
		return b.masterKey(d.KMSMasterKeyID), nil
	case !b.session.Client().Bucket(b.to).Encryption.IsZero():
	case b.AllowPlaintext:
		b.reportf(Omitted, "the default encryption: the cluster has no default master key")
	default:
		return client.Encryption{}, errNoMasterKey
	}
	return client.Encryption{}, nil
}

// open creates the bucket in Foci if necessary, and loads the history of its imports.
func (b *bucket) open(ctx context.Context, want *layoutSettings) (err error) {
	b.target, err = b.session.StatBucket(ctx, b.to)
	switch {
	case foci.KindOf(err) != foci.NotFound:
	case b.DryRun:
		b.reportf(Note, "bucket %s would be created", b.to)
		err = nil
	default:
		if err = b.create(ctx, want); err == nil {
			b.target, err = b.session.StatBucket(ctx, b.to)
		}
	}
	if err == nil {
		err = b.session.CheckWritable(ctx, b.to)
	}
	if err == nil {
		err = bucketadmin.RequireMigrated(ctx, b.session, b.to)
	}
	if err == nil {
		err = b.loadHistory(ctx)
	}
	return err
}

// create creates the bucket with the source's versioning, object lock, default encryption and restrictions.
func (b *bucket) create(ctx context.Context, want *layoutSettings) error {
	spec := client.BucketSpec{ObjectLock: want.lock, Encryption: want.encryption.OrDefault(), Why: b.Why, AdminsPublish: true}
	if b.sourceVersioned && want.lock == nil {
		spec.Versioning = want.versioning
	}
	spec.Records = b.restrictions(ctx)
	ctx, cancel := context.WithTimeout(ctx, layoutPatience)
	defer cancel()
	_, err := b.session.MakeBucket(ctx, b.to, spec)
	if errors.Is(err, client.ErrBucketExists) { // Another client was first.
		return nil
	}
	if err == nil && want.lock != nil {
		b.announceLock(want.lock)
	}
	return err
}

// layoutPatience limits the wait for other changes of the layout.
const layoutPatience = time.Minute

// whileBusy repeats a change of the layout while another change is in progress.
func whileBusy(ctx context.Context, change func() error) error {
	for deadline := time.Now().Add(layoutPatience); ; {
		if err := change(); foci.KindOf(err) != foci.Busy || time.Now().After(deadline) {
			return err
		}
		if !wait.For(ctx, 100*time.Millisecond+rand.N(100*time.Millisecond)) {
			return context.Cause(ctx)
		}
	}
}

// copyLayoutSettings sets the versioning state, the object lock and the default encryption.
func (b *bucket) copyLayoutSettings(ctx context.Context, want *layoutSettings) error {
	have, change := &b.target, client.BucketSettings{}
	settled := map[string]string{}
	follows := func(name, have, want string) bool {
		take := b.follows(name, have, want)
		if take || have == want {
			settled[name] = want
		}
		return take
	}
	if want.versioning == client.VersioningSuspended && have.ObjectLock != nil {
		b.reportf(Omitted, "the suspension of versioning: bucket %s has object lock", b.to)
	} else if b.sourceVersioned && (follows("versioning", string(have.Versioning), string(want.versioning)) || have.Versioning == client.VersioningOff) {
		change.Versioning = want.versioning
	}
	if want.lock != nil && (follows("object lock", lockText(have.ObjectLock), lockText(want.lock)) || have.ObjectLock == nil) {
		change.Versioning, change.ObjectLock = client.VersioningEnabled, want.lock
		b.announceLock(want.lock)
	}
	if !want.encryption.IsZero() && follows("default encryption", have.Encryption.Key, want.encryption.Key) {
		change.Encryption = &want.encryption
	}
	b.versioned = b.sourceVersioned || have.Versioning != client.VersioningOff
	if b.DryRun {
		return nil
	}
	if change != (client.BucketSettings{}) {
		change.Why = b.Why
		if err := whileBusy(ctx, func() error { return b.session.Client().SetBucket(ctx, b.to, change) }); err != nil {
			return err
		}
		b.target = b.session.Client().Bucket(b.to)
	}
	return b.remember(ctx, settled)
}

func lockText(l *client.BucketLock) string {
	if l == nil {
		return ""
	}
	return bucketadmin.LockText(l)
}

func (b *bucket) announceLock(l *client.BucketLock) {
	if b.target.ObjectLock == nil {
		b.reportf(Irreversible, "bucket %s gets object lock, which cannot be turned off", b.to)
	}
	if l.Mode == client.Compliance {
		b.reportf(Irreversible, "bucket %s gets the default retention %s, so nobody can delete a new version during that time", b.to, bucketadmin.RetentionText(l))
	}
}

// clockMargin covers the rounding of the source's times, and the error of the measured clock offset.
const clockMargin = 2 * time.Second

// planner returns a planner for a state of Foci that was read after the given time.
func (b *bucket) planner(readAt time.Time) *planner {
	p := &planner{origin: b.origin, overwrite: b.Overwrite, now: readAt.UnixNano(), margin: int64(clockMargin + b.source.clockLead())}
	if !b.history.Shared {
		p.cleared = b.history.Began
	}
	return p
}
