package reserved

import (
	"strings"

	"github.com/foci-store/foci"
)

// Property is a set of facts about a kind of record or setting.
type Property uint16

// The properties of a kind.
const (
	// Saved means that a backup of the whole cluster contains the kind.
	Saved Property = 1 << iota
	// Held means that the kind can grant access or delete data, so a restore withholds it until a confirmation.
	Held
	// Own means that a new cluster may have the kind before a restore, and keeps its own records.
	Own
	// OfBucket means that the key continues with the name of a bucket, so a backup of that bucket contains the record.
	OfBucket
	// Setting means that a bucket has at most one such record, which is removed with the bucket.
	Setting
	// Restored means that the restore of a single bucket gives the record to the new bucket.
	Restored
	// Revocable means that a revocation may have to write the record, so a full disk keeps room for it.
	Revocable
	// Witnessed means that the record has a witness; see package witness. Replicas and gateways must agree on these
	// kinds, so an addition needs a new protocol version.
	Witnessed
	// Audited means that a replica logs each write in its audit log.
	Audited
)

// Kind is a kind of stored record or setting.
type Kind struct {
	// Bucket holds the records, or is [Layout]. A final asterisk stands for the rest of a name.
	Bucket string
	// Prefix begins the keys of the records. In the layout, it is the path of a field.
	Prefix string
	Is     Property
}

// Layout stands for the cluster's layout in [Kind.Bucket].
const Layout = "(layout)"

const (
	setting  = Saved | OfBucket | Setting | Audited
	enforced = setting | Restored | Revocable | Witnessed // enforced is a setting that a gateway reads to serve a request.
	identity = Saved | Revocable | Witnessed | Audited
)

// Kinds lists everything that a cluster stores apart from its users' data. A record has the first kind that matches.
var Kinds = []Kind{
	// The settings of a bucket are removed in this order, and restored in the reverse order, so that an interruption is
	// safe. A public ACL must not outlive the policy that restricts it. A public policy must not outlive its public
	// access block. Lifecycle rules must not outlive the versioning that makes their deletions reversible.
	{Bucket, Website, enforced | Held},
	{Bucket, ACL, enforced | Held},
	{Bucket, Lifecycle, enforced | Held},
	{Bucket, CORS, enforced | Held},
	{Bucket, Policy, enforced | Held},
	{Bucket, PublicAccessBlock, enforced},
	{Bucket, Ownership, enforced | Held},
	{Bucket, Versioning, setting | Witnessed}, // Only release 0.3.0 wrote this record. The layout has replaced it.
	{Bucket, Tags, setting | Restored},
	{Bucket, Encryption, enforced},
	{Bucket, Import, setting},
	{Bucket, Logging, setting | Restored | Witnessed | Held}, // Logging is turned off by a deletion, which a full disk accepts.
	{Bucket, Limits, enforced},
	{Bucket, Publishing, enforced},

	{Bucket, Marker, Saved | OfBucket | Revocable | Witnessed | Audited},
	{Bucket, Uploads, Saved | OfBucket},
	{Bucket, Versions, Saved | OfBucket},
	{Bucket, FullMetadata, Saved | OfBucket},
	{Bucket, DeliveryClaims, Saved},
	{Bucket, RemovalClaims, Saved | Revocable},

	{Bucket, Users, identity | Held},
	{Bucket, UserGroups, identity | Held},
	{Bucket, Providers, identity | Held},
	{Bucket, AccessKeys, identity},
	{Bucket, Roles, identity},
	{Bucket, IdentityPolicies, identity},
	{Bucket, UserLimits, identity},
	{Bucket, People, Saved | Revocable | Witnessed},
	{Bucket, Tokens, Saved | Revocable | Audited | Held},
	{Bucket, RemovedRoles, Saved | Revocable},
	{Bucket, RemovedImports, Saved | Revocable},
	{Bucket, KeyUse, Saved},
	{Bucket, Logouts, Saved | Own},

	{Bucket, Destinations, Saved | Own | Revocable | Audited},
	{Bucket, GatewayKey, Saved | Own | Witnessed | Audited},
	{Bucket, Declared, Saved | Own | Revocable},
	{Bucket, LifecycleRun, Saved | Own},
	{Bucket, LogGaps, Saved},
	{Bucket, HeldItems, Saved},
	{Bucket, Witnesses, Saved},

	{JobBucket, JobDefinitions.Key, Saved | Revocable},
	{JobBucket, "", 0},          // The progress of jobs is useless in another cluster.
	{"foci.restore", "", 0},     // The same applies to the progress of a restore.
	{"foci.refs*", "", 0},       // A restore derives the references from the manifests.
	{"foci.lock*", "", Saved},   // These buckets hold object locks.
	{"foci.copies", "", Saved},  // This bucket holds the mirrors' records about keys.
	{"foci.csi", "", Saved},     // This bucket holds the volumes of the CSI driver.
	{"foci.default", "", Saved}, // The layout's entry of this name holds the default placement.

	{Layout, "Catalog.Buckets.Groups", Saved},
	{Layout, "Catalog.Buckets.FixedReplicas", Saved},
	{Layout, "Catalog.Buckets.Erasure", Saved},
	{Layout, "Catalog.Buckets.LowRedundancyAccepted", Saved},
	{Layout, "Catalog.Buckets.HistoryLimit", Saved},
	{Layout, "Catalog.Buckets.Versioning", Saved},
	{Layout, "Catalog.Buckets.ObjectLock", Saved},
	{Layout, "Catalog.Buckets.Encryption", Saved},
	{Layout, "Catalog.Buckets.Unencrypted", Saved},
	{Layout, "Catalog.Buckets.Compression", Saved},
	{Layout, "Catalog.Buckets.Quota", Saved},
	{Layout, "Catalog.Buckets.Export", Saved},
	{Layout, "Catalog.Buckets.FileSystem", Saved},
	{Layout, "Catalog.Buckets.ProtectedBy", 0}, // The field lets a user undo a protection, and a restore must not widen access.
	{Layout, "Catalog.PrefixQuotas", Saved},
	{Layout, "Catalog.DefaultErasure", Saved},
	{Layout, "Catalog.DefaultEncryption", Saved},
	{Layout, "Catalog.DefaultCompression", Saved},
	{Layout, "Automatic.Replicas", Saved},
	{Layout, "Healing.Policy", Saved},
	{Layout, "AcceptedRisks", Saved},
	{Layout, "Revocations", Saved},
	{Layout, "DataKeys", Saved},
	{Layout, "Gateways", 0}, // The new nodes listen before a restore.
}

// Has reports whether the kind has a property.
func (k Kind) Has(p Property) bool { return k.Is&p == p }

// KindOf returns the kind of a record. It returns the zero kind for a user's object.
func KindOf(n foci.Name) Kind {
	if !strings.HasPrefix(n.Bucket, "foci.") {
		return Kind{}
	}
	for _, k := range Kinds {
		stem, isPattern := strings.CutSuffix(k.Bucket, "*")
		if (n.Bucket == k.Bucket || isPattern && strings.HasPrefix(n.Bucket, stem)) && strings.HasPrefix(n.Key, k.Prefix) {
			return k
		}
	}
	return Kind{}
}

// Prefixes returns the key prefixes of the kinds in [Bucket] that have a property, in the order of [Kinds].
func Prefixes(p Property) (all []string) {
	for _, k := range Kinds {
		if k.Bucket == Bucket && k.Has(p) {
			all = append(all, k.Prefix)
		}
	}
	return all
}

// Settings holds the prefixes of a bucket's settings, in the order in which to remove them.
var Settings = Prefixes(Setting)

// MayRevoke reports whether a write to a record can take access away, lower a limit or start to free space. It also
// reports true for the witness of such a record. A full disk keeps room for these writes.
func MayRevoke(n foci.Name) bool {
	if n.Bucket == Bucket {
		n.Key = strings.TrimPrefix(n.Key, Witnesses)
	}
	return KindOf(n).Has(Revocable)
}
