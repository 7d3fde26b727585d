package declare

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// bucket is a bucket of objects, or an export.
type bucket struct {
	Export *export `yaml:"export,omitempty"`

	Groups              []int32  `yaml:"groups,omitempty"`
	Replicas            int      `yaml:"replicas,omitempty"` // Replicas is 0 unless the number is fixed.
	Erasure             string   `yaml:"erasure"`
	ErasureMinSize      size     `yaml:"erasure_min_size,omitempty"`
	AcceptLowRedundancy bool     `yaml:"accept_low_redundancy,omitempty"`
	History             *history `yaml:"history,omitempty"` // History is nil if the nodes' setting applies.
	Versioning          string   `yaml:"versioning"`
	ObjectLock          bool     `yaml:"object_lock"`
	DefaultRetention    string   `yaml:"default_retention"`
	Encryption          string   `yaml:"encryption"`
	BlockCustomerKeys   bool     `yaml:"block_customer_keys"`
	Quota               quota    `yaml:"quota"`
	Limit               limit    `yaml:"limit"`

	// Compress is empty only for a new bucket that gets the cluster's default.
	Compress compression `yaml:"compress,omitempty"`

	Policy            document    `yaml:"policy"`
	PublicAccessBlock publicBlock `yaml:"public_access_block"`
	Ownership         string      `yaml:"ownership"`
	ACL               []grant     `yaml:"acl"`
	// Publishers is empty only for a new bucket that gets the default.
	Publishers string `yaml:"publishers,omitempty"`

	Tags          map[string]string `yaml:"tags"`
	CORS          []corsRule        `yaml:"cors"`
	Lifecycle     []lifecycleRule   `yaml:"lifecycle"`
	Website       *website          `yaml:"website"`
	Logging       *logging          `yaml:"logging"`
	Notifications []eventRule       `yaml:"notifications"`

	creating       bool // creating is true while the bucket is not usable yet.
	hasOldACL      bool // hasOldACL reports whether the ACL also grants the reading of objects.
	degradedPolicy bool // degradedPolicy reports whether the gateways cannot enforce the policy as it is written.
}

type history struct {
	Versions int      `yaml:"versions"`
	Age      duration `yaml:"age"`
}

type quota struct {
	Bytes   size  `yaml:"bytes"`
	Objects int64 `yaml:"objects"`
}

// The values of the setting versioning.
const (
	off       = "off"
	enabled   = string(client.VersioningEnabled)
	suspended = string(client.VersioningSuspended)
)

// buckets implements the kind interface. It does not implement the remover interface, so buckets are never pruned.
type buckets struct{}

func (c *cluster) catalog() *catalog.Catalog {
	settings := catalog.New(c.session, time.Now)
	settings.SkipReads(c.stored.lacks)
	return settings
}

func (k buckets) read(ctx context.Context, c *cluster, s selection) (map[string]bucket, error) {
	if c.direct != nil {
		return k.readDirect(ctx, c, s.names[0])
	}
	var listed []client.Bucket
	for b, err := range c.session.MatchingBuckets(ctx, s.bucketPatterns(), s.after) {
		switch {
		case err != nil:
			return nil, err
		case b.Unknown != "":
			return nil, foci.Errorf(foci.NoQuorum, "bucket %s: %s", b.Name, b.Unknown)
		case rights.IsReserved(b.Name):
		case b.FileSystem:
			c.fileSystems[b.Name] = true
			c.note("the declaration lacks the file system %s", b.Name)
		default:
			listed = append(listed, b)
		}
		if s.isFull(len(listed)) {
			break
		}
	}
	if d := bucketlayout.DefaultErasureOf(c.cl); d != nil {
		c.note("the declaration lacks the cluster's default erasure code %s", d.Code)
	}
	if d := c.cl.DefaultCompression(); d != client.CompressionOff {
		c.note("the declaration lacks the cluster's default compression %q", d)
	}
	if len(s.names) == 0 && len(listed) > 1 {
		stored, err := listSettings(ctx, c.session, s.after, listed[len(listed)-1].Name)
		if err != nil {
			return nil, err
		}
		c.stored = stored
		defer func() { c.stored = nil }()
	}
	found := make([]bucket, len(listed))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(16)
	for i := range listed {
		reads.Go(func() error {
			name := listed[i].Name
			found[i] = k.fromLayout(c, &listed[i])
			for _, read := range []func(context.Context, string, *bucket) error{c.readAccess, c.readDocuments, c.readLifecycle, c.readDeliveries, c.readLimit} {
				if err := read(ctx, name, &found[i]); err != nil {
					return fmt.Errorf("bucket %s: %w", name, err)
				}
			}
			return nil
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	all := map[string]bucket{}
	for i := range listed {
		all[listed[i].Name] = found[i]
	}
	return all, nil
}

// readDirect reads one bucket for a direct request. The bucket may hold a file system.
func (k buckets) readDirect(ctx context.Context, c *cluster, name string) (map[string]bucket, error) {
	stored, err := c.session.StatBucket(ctx, name)
	if err != nil {
		return nil, err
	}
	b := k.fromLayout(c, &stored)
	if c.needs("publishers") {
		b.Publishers, err = c.catalog().Publishers(ctx, name)
	}
	err = cmp.Or(err, c.readLimit(ctx, name, &b))
	return map[string]bucket{name: b}, err
}

// fromLayout returns the settings that the layout holds. A running change of groups counts as finished.
func (k buckets) fromLayout(c *cluster, stored *client.Bucket) bucket {
	b, l := k.blank(), peer.Of(c.cl).Layout()
	target := l.TargetOf(stored.Name)
	b.Erasure, b.creating = target.Erasure(), stored.Creating
	if stored.Creating {
		target.Groups = stored.Groups
		if stored.Erasure != nil {
			b.Erasure = stored.Erasure.Code
		}
	}
	if b.Erasure != off && stored.Erasure != nil {
		b.ErasureMinSize = size(stored.Erasure.MinSize)
	}
	b.Groups = groupNumbers(target.Groups)
	if stored.Automatic && stored.FixedReplicas && b.Erasure == off {
		b.Replicas = len(b.Groups)
	}
	isChosen := stored.Automatic && (b.Replicas > 0 || b.Erasure != off)
	if c.printing && (isChosen || b.Erasure == off && slices.Equal(b.Groups, groupNumbers(l.TargetOf("").Groups))) {
		b.Groups = nil
	}
	if e := stored.Export; e != nil {
		b.Export = &export{e.FileSystem, e.Directory, int64(e.UID), int64(e.GID)}
	}
	if r := stored.Retention; r != nil {
		b.History = &history{r.Versions, duration(r.Age)}
	}
	if stored.ObjectLock != nil {
		b.ObjectLock, b.DefaultRetention = true, bucketadmin.RetentionText(stored.ObjectLock)
	}
	if q := stored.Quota; q != nil {
		b.Quota = quota{size(q.Bytes), q.Objects}
	}
	b.Versioning, b.Encryption, b.AcceptLowRedundancy = cmp.Or(string(stored.Versioning), off), stored.Encryption.Key, stored.LowRedundancyAccepted
	b.Compress = compressionOf(stored.Compression)
	return b
}

func (c *cluster) readLimit(ctx context.Context, name string, b *bucket) (err error) {
	if !c.stored.lacks(reserved.Limits, name) {
		b.Limit, err = c.limitOf(ctx, throttle.Bucket, name)
	}
	return err
}

func groupNumbers(groups []foci.Group) (numbers []int32) {
	for _, g := range groups {
		numbers = append(numbers, int32(g))
	}
	slices.Sort(numbers)
	return numbers
}

func (buckets) blank() bucket {
	return bucket{Versioning: off, DefaultRetention: bucketadmin.NoRetention, Ownership: s3xml.Enforced}
}

func (buckets) normalize(e *entry, old bucket, next *bucket) {
	next.Groups = slices.Sorted(slices.Values(next.Groups))
	if code, _ := layout.ParseErasure(next.Erasure); code != nil {
		next.Erasure = layout.Placement{Code: *code}.Erasure()
	}
	switch {
	case !e.has("replicas") && (next.Erasure != off || !slices.Equal(old.Groups, next.Groups)):
		next.Replicas = 0
	case next.Replicas > 0 && !e.has("erasure"):
		next.Erasure = off
	}
	if next.Erasure == off && !e.has("erasure_min_size") {
		next.ErasureMinSize = 0
	}
	if next.ObjectLock && !e.has("versioning") {
		next.Versioning = enabled
	}
	if x := next.Export; x != nil && (x.Directory != "" || child(child(e.node, "export"), "directory") == nil) {
		x.Directory = path.Join("/", x.Directory)
	}
	next.Policy = declaredPolicy(old.Policy, next.Policy)
	next.Notifications = slices.SortedFunc(slices.Values(next.Notifications), func(a, b eventRule) int { return strings.Compare(a.ID, b.ID) })
}

func (buckets) references(_ string, b bucket) (all []reference) {
	if l := b.Logging; l != nil {
		all = append(all, reference{"logging", id{aBucket, l.TargetBucket}}, reference{"logging", id{aUser, l.User}})
	}
	for _, r := range b.Notifications {
		all = append(all, referencesTo(aDestination, "notifications", r.Destination)...)
	}
	return all
}

// CheckBucketName fails with Invalid unless a declaration or a request can name the bucket.
func CheckBucketName(name string) error {
	if rights.IsReserved(name) {
		return invalid("bucket %q: the name is reserved for the cluster's own use; choose another name", foci.Clip(name))
	}
	return foci.ValidateBucket(name)
}

// bucketChange plans the changes to one bucket.
type bucketChange struct {
	*entry
	p         *Plan
	old, next bucket
	// records holds the settings that a new bucket has from its first moment. They grant nothing, because the creation
	// precedes the phase that takes access away.
	records []client.BucketRecord
}

func (b *bucketChange) add(when phase, run action) { b.p.add(when, b.entry, run) }

// pins reports whether a direct request names a setting. The request then stores the setting even if the value stays,
// because the present value may be only the cluster's default.
func (b *bucketChange) pins(setting string) bool { return b.p.options.Direct && b.has(setting) }

func (buckets) plan(ctx context.Context, p *Plan, e *entry, old, next bucket) error {
	if err := CheckBucketName(e.name); err != nil && !p.options.Direct {
		return e.fail("", err)
	}
	if p.fileSystems[e.name] {
		return e.refuse("", "the bucket holds a file system, which cannot be declared: use foci fs")
	}
	if old.creating && !p.options.Direct { // An interrupted run has begun the creation.
		ctx, cancel := context.WithTimeout(ctx, p.options.Timeout)
		defer cancel()
		if err := p.cl.AwaitBucket(ctx, e.name); err != nil {
			return e.fail("", err)
		}
	}
	b := &bucketChange{entry: e, p: p, old: old, next: next}
	if b.isNew() && e.has("encryption") && next.Export == nil { // An empty name exempts the bucket from the cluster's default.
		b.old.Encryption = peer.Of(p.cl).Layout().DefaultEncryption
	}
	place := b.planPlacement
	if old.Export != nil || next.Export != nil {
		place = b.planExport
	}
	for _, plan := range []action{
		place, b.planVersioning, b.planRetention, b.planCompression, b.planEncryption, b.planQuota, b.planPolicy, b.planACL, b.planPublishers,
		b.planTags, b.planCORS, b.planLifecycle, b.planWebsite, b.planLogging, b.planNotifications,
	} {
		if err := plan(ctx); err != nil {
			return err
		}
	}
	return nil
}
