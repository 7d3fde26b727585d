package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/jobs/runner"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// The feed reports only changes, so a destination that has lost its data would never get the older keys again. A worker
// notices such a loss in two ways:
//
//  1. It remembers the nodes and the bucket of another Foci cluster. This also reveals a restore from a backup.
//  2. It looks up the copy of an old key, the canary. This works with every store, and needs no stored state.

// watcher is the state of [worker.Watch], whose calls do not overlap.
type watcher struct {
	site   *siteIdentity // site is nil until the destination has been identified.
	canary client.Item   // canary has an empty key until a search finds a canary.
	// searchAt is the earliest time for the next search for a canary.
	searchAt time.Time
	// lostAt is when the worker last started a comparison because copies were missing. It is zero once a canary has
	// been found again.
	lostAt time.Time
}

// Watch implements [runner.Watcher].
func (w *worker) Watch(ctx context.Context, d runner.Deliveries) error {
	err := w.check(ctx)
	if err == nil && w.cluster != nil {
		err = w.watchSite(ctx, d)
	}
	if err == nil && !d.Comparing() {
		err = w.watchCopies(ctx, d)
	}
	if err != nil && w.cluster != nil && w.leadsElsewhere(ctx) {
		return runner.ErrReopen
	}
	return err
}

// leadsElsewhere reports whether the destination's address now belongs to another cluster. An open client never
// switches to another cluster.
func (c *connection) leadsElsewhere(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	present, err := c.destination.Dial(ctx, nil)
	if err != nil {
		return false
	}
	defer present.Close()
	return !isSameCluster(c.cluster.Client, present.Client)
}

// siteIdentity identifies a bucket in another Foci cluster. It is the memo of the job.
type siteIdentity struct {
	Nodes  []foci.NodeID `json:"nodes"`
	Marker foci.Version  `json:"marker,omitzero"` // Marker is zero if the bucket has no marker.
}

// identifyingNodes limits the nodes of a [siteIdentity].
const identifyingNodes = 64

// parseSiteIdentity returns nil for a memo that holds no identity.
func parseSiteIdentity(memo []byte) *siteIdentity {
	s := new(siteIdentity)
	if json.Unmarshal(memo, s) != nil || len(s.Nodes) == 0 {
		return nil
	}
	return s
}

func identifySite(ctx context.Context, c *client.Client, bucket string) (*siteIdentity, error) {
	marker, err := c.Session(client.SessionOptions{}).StatChange(ctx, reserved.Bucket, client.Change{Key: reserved.Marker + bucket})
	if err != nil {
		return nil, err
	}
	s := new(siteIdentity)
	if marker.Exists {
		s.Marker = marker.Newest
	}
	nodes := peer.Of(c).Layout().Nodes
	for _, n := range nodes[:min(len(nodes), identifyingNodes)] {
		s.Nodes = append(s.Nodes, n.ID)
	}
	return s, nil
}

// replacement says how the present site differs from s, or returns "". The receiver may be nil.
func (s *siteIdentity) replacement(present *siteIdentity) string {
	switch {
	case s == nil:
		return ""
	case !slices.ContainsFunc(s.Nodes, func(n foci.NodeID) bool { return slices.Contains(present.Nodes, n) }):
		return "the destination is a new cluster"
	case !s.Marker.IsZero() && s.Marker != present.Marker:
		return "the destination's bucket was created again"
	}
	return ""
}

func (w *worker) watchSite(ctx context.Context, d runner.Deliveries) error {
	present, err := identifySite(ctx, w.cluster.Client, w.spec.Bucket)
	if err != nil {
		return err
	}
	saved := parseSiteIdentity(w.src.Progress.Memo())
	if reason := cmp.Or(w.site, saved).replacement(present); reason != "" {
		if err := d.Lost(ctx, reason); err != nil {
			return err
		}
	}
	w.site = present
	if saved != nil && saved.Marker == present.Marker && slices.Equal(saved.Nodes, present.Nodes) {
		return nil
	}
	memo, err := json.Marshal(present)
	if err != nil {
		return err
	}
	return w.src.Progress.SaveMemo(ctx, memo)
}

const (
	// canaryPage is the number of keys that a search lists, and maxCanaries is the most candidates that it returns.
	canaryPage, maxCanaries = 100, 8
	// slowSearch is the duration above which a search delays the next search. A listing may skip many tombstones.
	slowSearch = 2 * time.Second
	// lossInterval is the time between two comparisons for copies that stay missing.
	lossInterval = 5 * time.Minute
)

// watchCopies looks up a sample of keys at the destination. It starts a comparison if the oldest key and at least half
// of the other keys are missing. The threshold is half for two reasons. A few missing keys prove nothing, because a
// client of the destination may have deleted them. A few present keys prove nothing either, because the mirror may
// already have written them to a new, empty bucket.
func (w *worker) watchCopies(ctx context.Context, d runner.Deliveries) error {
	if intact, err := w.hasCanary(ctx); err != nil || intact {
		return err
	}
	w.canary = client.Item{}
	candidates, err := w.searchCanaries(ctx, d)
	if err != nil {
		return err
	}
	var present, missing []client.Item
	for _, item := range candidates {
		has, lost, err := w.lookUp(ctx, &item)
		switch {
		case err != nil && !runner.IsRefused(markRefusal(err)):
			return err
		case has:
			present = append(present, item)
		case lost && d.Arrived(item.Key, item.Modified):
			missing = append(missing, item)
		}
		if len(present) > 0 && len(missing) == 0 {
			break
		}
	}
	switch {
	case len(present) > len(missing):
		w.canary, w.lostAt = present[0], time.Time{}
	case len(missing) == 0:
	case time.Since(w.lostAt) < lossInterval:
		err := foci.Errorf(foci.NotFound, "the destination still lacks %q after a comparison", foci.Clip(missing[0].Key))
		return withFix(err, "find out what deletes the copies, and run foci mirror resync")
	default:
		if err := d.Lost(ctx, fmt.Sprintf("the destination has lost copies such as %q", foci.Clip(missing[0].Key))); err != nil {
			return err
		}
		w.lostAt = time.Now()
	}
	return nil
}

// hasCanary reports whether the canary is unchanged at the source and exists at the destination.
func (w *worker) hasCanary(ctx context.Context) (bool, error) {
	if w.canary.Key == "" {
		return false, nil
	}
	has, err := w.target.Has(ctx, w.canary.Key)
	if has {
		has, err = w.isUnchanged(ctx, &w.canary)
	}
	if runner.IsRefused(markRefusal(err)) {
		return false, nil
	}
	return has, err
}

func (w *worker) isUnchanged(ctx context.Context, item *client.Item) (bool, error) {
	v, err := statVersion(ctx, w.src.Session, w.src.Name(item.Key), foci.Version{})
	return err == nil && isLive(v) && v.Written.Time == item.Written.Time, err
}

// searchCanaries returns candidates for the canary, oldest first. The mirror has already delivered these keys.
func (w *worker) searchCanaries(ctx context.Context, d runner.Deliveries) ([]client.Item, error) {
	began := time.Now()
	if began.Before(w.searchAt) {
		return nil, nil
	}
	page, err := w.src.Session.ListPage(ctx, w.src.Bucket, client.ListOptions{Prefix: w.spec.Prefix, Limit: canaryPage})
	if took := time.Since(began); err == nil && took > slowSearch {
		w.searchAt = time.Now().Add(10 * took)
	}
	items := slices.DeleteFunc(page.Items, func(item client.Item) bool { return !d.Arrived(item.Key, item.Modified) })
	slices.SortFunc(items, func(a, b client.Item) int { return a.Modified.Compare(b.Modified) })
	return items[:min(len(items), maxCanaries)], err
}

// lookUp returns two results: whether the destination has a key, and whether it has lost the key. Both results are
// false if the mirror leaves out the key.
func (w *worker) lookUp(ctx context.Context, item *client.Item) (has, lost bool, err error) {
	if has, err = w.target.Has(ctx, item.Key); err != nil || has {
		return err == nil, false, err
	}
	found, err := w.target.Verify(ctx, item.Key, false)
	if err != nil || !slices.ContainsFunc(found, func(d Difference) bool { return d.Kind == Missing }) {
		return false, false, err
	}
	lost, err = w.isUnchanged(ctx, item)
	return false, lost, err
}
