package layout

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/regroup"
)

// Regroup is a running change of groups. A layout has at most one. Until the change ends, the fields
// [Catalog.DefaultGroups] and [Bucket.Groups] keep their values, and only [Catalog.GroupsOf] is current.
type Regroup struct {
	// Bucket names the bucket that moves. If it is empty, all replicated buckets on the default groups move.
	Bucket string `json:"bucket,omitempty"`
	regroup.Change
	// Since is the epoch at which the current stage began.
	Since foci.Epoch `json:"since"`
	// Done lists the backends that have done the work of the current stage.
	Done []foci.BackendID `json:"done,omitempty"`
	// Down lists failed backends. If the list is not empty, an absent (down) group is treated as absent only in the
	// token ranges that these backends own. It is immutable.
	Down []foci.BackendID `json:"down,omitempty"`
	// FlippedFixed reports that the request for this change has inverted [Bucket.FixedReplicas], so that a cancellation
	// must invert that field again.
	FlippedFixed bool `json:"flipped_fixed,omitempty"`
	// FormerDefault is the placement that new buckets got before this change. It is set only in a change of
	// [DefaultBucket] that began while the default was outdated. A cancellation restores that default. The value is
	// immutable.
	FormerDefault *Placement `json:"former_default,omitempty"`
}

// RegroupOf returns the running change of a bucket's groups, or nil.
func (cat *Catalog) RegroupOf(bucket string) *Regroup {
	if r := cat.Regroup; r != nil && cat.MovesWith(bucket, r.Bucket) {
		return r
	}
	return nil
}

// MovesWith reports whether a bucket moves when the subject's groups change. The subject is the name of a bucket,
// or empty for the default groups. A bucket with erasure coding or fixed replicas never moves with the default groups.
func (cat *Catalog) MovesWith(bucket, subject string) bool {
	if subject == "" {
		b, listed := cat.Buckets[cat.placedLike(bucket)]
		return !listed || !b.keepsGroups() && SameGroups(b.Groups, cat.DefaultGroups)
	}
	return cat.placedLike(bucket) == subject
}

// Unsettled returns [regroup.Change.Unsettled] for a bucket, or 0 if its groups are not changing.
func (cat *Catalog) Unsettled(bucket string) foci.Group {
	if r := cat.RegroupOf(bucket); r != nil {
		return r.Unsettled()
	}
	return 0
}

// InStep reports whether a group has joined or left a bucket's groups, and that step is not complete yet.
func (cat *Catalog) InStep(bucket string) bool {
	r := cat.RegroupOf(bucket)
	return r != nil && len(r.Previous) > 0
}

// isStepping returns [quorum.Plan.Stepping] for a bucket.
func (cat *Catalog) isStepping(bucket string) bool {
	r := cat.RegroupOf(bucket)
	return r != nil && (r.Stage != regroup.Copy || !SameGroups(r.Groups, r.From))
}

// HasRegroupWork reports whether a backend still has to do the work of the current stage.
func (cat *Catalog) HasRegroupWork(b *Backend) bool {
	r := cat.Regroup
	return r != nil && b != nil && !b.isIdle() && slices.Contains(r.Workers(), b.Group) && !slices.Contains(r.Done, b.ID)
}

// dropRegroup removes the running change from the layout, and gives its buckets the given groups.
func (cat *Catalog) dropRegroup(groups []foci.Group) {
	cat.configureMoving(groups)
	cat.Regroup = nil
}

// configureMoving replaces the configured groups of the buckets that the running change moves.
func (cat *Catalog) configureMoving(groups []foci.Group) {
	for name, b := range cat.Buckets {
		if cat.RegroupOf(name) == nil {
			continue
		}
		if b.FollowsDefault {
			b.LowRedundancyAccepted = b.LowRedundancyAccepted && SameGroups(cat.Regroup.From, groups)
			cat.Buckets[name] = b
			continue
		}
		if b.Creating != nil && !b.Creating.keepsGroups() && SameGroups(b.Creating.Groups, b.Groups) {
			b.Creating.Groups = slices.Clone(groups)
		}
		b.LowRedundancyAccepted = b.LowRedundancyAccepted && SameGroups(b.Groups, groups)
		b.Groups = slices.Clone(groups)
		cat.Buckets[name] = b
	}
	if cat.Regroup.Bucket == "" {
		cat.DefaultGroups = slices.Clone(groups)
	}
}

// ErrChanging is the cause of a refusal that lasts only until a running move, creation or change of groups has ended.
var ErrChanging = errors.New("the layout is changing")

// changingRetry is the RetryAfter of such a refusal. Unlike the cause, RetryAfter reaches a remote caller.
const changingRetry = time.Second

func refuseForNow(where, msg, fix string, commands ...string) error {
	return &foci.Error{Kind: foci.Invalid, Where: where, Msg: msg, Fix: fix, Command: strings.Join(commands, " or "), Err: foci.Cause(ErrChanging), RetryAfter: changingRetry}
}

// refusal returns the error for a request that conflicts with the running change.
func (r *Regroup) refusal(where string) error {
	return refuseForNow(where, "the change of "+RegroupSubject(r.Bucket)+" to groups "+GroupList(r.Target)+" is still running",
		"wait for it, or cancel it", "foci layout groups --wait", "foci layout groups --cancel")
}

// RegroupSubject describes, for messages, what a change of groups applies to.
func RegroupSubject(bucket string) string {
	switch bucket {
	case "":
		return "the default groups"
	case DefaultBucket:
		return "the buckets with the default redundancy"
	}
	return "bucket " + foci.Clip(bucket)
}
