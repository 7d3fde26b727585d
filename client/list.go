package client

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/listing"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// ListOptions select which keys of a bucket are listed. The zero value selects all keys.
type ListOptions struct {
	// Prefix restricts the listing to keys that begin with this string. An empty Prefix selects all
	// keys.
	Prefix string
	// Delimiter groups keys like folders. Keys that are equal up to the first Delimiter after
	// Prefix are returned as one item, their common prefix. If Delimiter is empty, each key is an
	// item.
	Delimiter string
	// After starts the listing after this key, which need not exist. With Delimiter, After may be a
	// common prefix, and then all keys with that prefix are skipped. As in S3, a common prefix that
	// sorts before After is still listed if a later key begins with it: "a/" is listed after "a/1"
	// if "a/2" exists.
	After string
	// Limit is the maximum number of items. Zero means no limit for List, and 1,000 for ListPage.
	Limit int
	// Removed also lists removed keys for as long as the nodes keep their tombstones, which is at
	// least 24 hours.
	Removed bool
	// Meta includes the metadata of each key.
	Meta bool
	// At lists the keys as they were at this time; see [GetOptions]. For a key whose state at that time
	// is not kept, List yields an Item with only its Key, together with a Gone error. The caller may
	// continue the iteration. Objects whose versions have all been deleted may be omitted.
	At time.Time
}

// Item is a key, or the common prefix of several keys.
type Item struct {
	Key      string
	Prefix   bool         // Prefix reports that Key is a common prefix. All fields below are then zero.
	Removed  bool         // Removed reports that Version is a remove. With ListOptions.Meta, it is also set if the key was removed after Version.
	Size     int64        // bytes of content
	Version  foci.Version // the key's newest version
	Modified time.Time    // the time of Written
	Appends  int          // Appends is the number of appends since the last put.
	Meta     []byte       // Meta is the object's metadata. It is set only with ListOptions.Meta.
	// VersionID and Written are as in [Info], also without ListOptions.Meta. VersionID is empty for a
	// removed key.
	VersionID VersionID
	Written   foci.Version

	// Hash identifies the content and metadata that one put stored. Items with the same nonzero
	// Hash have equal content and metadata. The reverse does not hold for large and multipart
	// objects, or for encrypted objects, where each write has its own Hash. Hash does not protect against
	// forgery. It is zero if unknown, for example for an object with appends.
	Hash [16]byte
}

// Page is one page of a listing.
type Page struct {
	Items []Item
	// Next is the value of ListOptions.After for the next page. It is empty on the last page.
	Next string
}

// pageLimit is the default limit of items of a page.
const pageLimit = 1000

// ListPage returns up to o.Limit keys that sort after o.After. A key that is written between two calls
// appears in a later page if it sorts after the keys already returned. ListPage fails as List does.
// If the state of a key at o.At is not kept, the error comes with the items before that key, and
// Page.Next is that key.
func (s *Session) ListPage(ctx context.Context, bucket string, o ListOptions) (Page, error) {
	limit := o.Limit
	if limit <= 0 {
		limit = pageLimit
	}
	o.Limit = limit + 1
	var p Page
	for item, err := range s.List(ctx, bucket, o) {
		if err != nil && item.Key == "" {
			return Page{}, err
		}
		if len(p.Items) == limit {
			p.Next = p.Items[limit-1].Key
			break
		}
		if err != nil {
			p.Next = item.Key
			return p, err
		}
		p.Items = append(p.Items, item)
	}
	return p, nil
}

// List yields the keys of a bucket in byte order, fetching them page by page. At the default level,
// each page reflects every write that completed before the page was read. List never ends early
// without yielding an error: NoQuorum if too few groups respond, Denied if the client may not read
// the bucket, or Invalid if the bucket name or prefix is invalid.
func (s *Session) List(ctx context.Context, bucket string, o ListOptions) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		if err := checkListing(bucket, o.Prefix); err != nil {
			yield(Item{}, err)
			return
		}
		l := lister{s: s, ctx: ctx, bucket: bucket}
		run := l.run
		if !o.At.IsZero() {
			run = l.runAt
		}
		if err := run(o, yield); err != nil {
			yield(Item{}, listError(bucket, err))
		}
	}
}

func checkListing(bucket, prefix string) error {
	if err := foci.ValidateBucket(bucket); err != nil {
		return err
	}
	if len(prefix) > foci.MaxKeyLen {
		return foci.Errorf(foci.Invalid, "the prefix has %d bytes, but keys have at most %d", len(prefix), foci.MaxKeyLen)
	}
	return nil
}

func listError(bucket string, err error) error {
	return &foci.Error{Kind: foci.KindOf(err), Op: "list", Where: bucket, Msg: err.Error(), Err: foci.Cause(err)}
}

// lister is the state of a running listing.
type lister struct {
	s          *Session
	ctx        context.Context
	bucket     string
	walk       *listing.Walk
	slowGroups []foci.Group // slowGroups lists the groups that failed or were slow. They are asked last.
}

// run yields the items in order. It stops and returns nil when yield returns false.
func (l *lister) run(o ListOptions, yield func(Item, error) bool) error {
	walk := listing.Options{Prefix: o.Prefix, Delimiter: o.Delimiter, After: o.After, Removed: o.Removed, Limit: o.Limit, Describe: o.Meta}
	return l.batches(walk, func(items []listing.Item) (bool, error) {
		read, err := l.describe(items, o.Meta)
		if err != nil {
			return false, err
		}
		for i := range items {
			item, ok := read[i]
			if !ok {
				item = itemOf(&items[i])
			}
			if !yield(item, nil) {
				return false, nil
			}
		}
		return true, nil
	})
}

// batches passes the listed items to a callback, as long as the callback asks for more.
func (l *lister) batches(o listing.Options, each func([]listing.Item) (more bool, err error)) error {
	if len(o.Delimiter) > foci.MaxKeyLen {
		o.Delimiter = "" // No key can contain this delimiter.
	}
	o.Bucket, o.After, o.Headers = l.bucket, o.After[:min(len(o.After), foci.MaxKeyLen)], l.s.isVersioned(foci.Name{Bucket: l.bucket})
	if o.Delimiter != "" {
		folder := listedFolder{o.Bucket, o.Prefix, o.Delimiter}
		o.Hint = l.s.client.listHints.load(folder)
		defer func() { l.s.client.listHints.store(folder, l.walk.Hint()) }()
	}
	l.walk = listing.New(o)
	for {
		step := l.walk.Next()
		var err error
		switch {
		case step.Ask != nil:
			err = l.page(step.Ask)
		case len(step.Read) > 0:
			err = l.read(step.Read)
		case step.Done:
			return nil
		}
		if err != nil {
			return err
		}
		if more, err := each(step.Items); err != nil || !more {
			return err
		}
	}
}

// read runs a version query for each key that the groups have listed with different states.
func (l *lister) read(keys []string) error {
	const concurrency = 16
	inline := make([]record.ReplicaState, len(keys))
	eg, ctx := errgroup.WithContext(l.ctx)
	eg.SetLimit(concurrency)
	for i, key := range keys {
		eg.Go(func() error {
			found, err := l.s.find(ctx, foci.Name{Bucket: l.bucket, Key: key}, readNoContent, nil)
			inline[i] = found.ReplicaState
			if foci.KindOf(err) == foci.NotFound {
				return nil
			}
			return err
		})
	}
	if err := eg.Wait(); err != nil {
		return orCanceled(l.ctx, err)
	}
	for i, key := range keys {
		l.walk.Found(key, inline[i])
	}
	return nil
}

// pageHedge is the hedging delay for a page, which is much larger than a version response.
const pageHedge = 100 * time.Millisecond

// page fetches the next page, and retries if a node reports a newer layout.
func (l *lister) page(q *wire.List) error {
	if l.ctx.Err() != nil {
		return canceled(context.Cause(l.ctx))
	}
	deadline := l.s.deadline(l.ctx)
	for {
		newEpoch, err := l.ask(q, deadline)
		if newEpoch == 0 && err == nil { // The responses have confirmed the layout.
			return l.s.client.layout.Load().RefuseExport(l.bucket)
		}
		if newEpoch == 0 {
			return orCanceled(l.ctx, err)
		}
		if err := l.s.client.peer.AwaitLayout(l.ctx, newEpoch, deadline); err != nil {
			return err
		}
	}
}

// ask requests the next keys from all backends of a quorum of groups, nearest groups first. It adds
// groups when some fail or are slow. If newEpoch is not zero, the layout has changed, and the
// caller must get the layout of that epoch and retry.
func (l *lister) ask(q *wire.List, deadline time.Duration) (newEpoch foci.Epoch, err error) {
	cfg, err := l.s.configWithDeadline(foci.Name{Bucket: l.bucket}, foci.ObjectID(foci.Name{Bucket: l.bucket, Key: q.Prefix}), l.s.opts.Read, deadline)
	if err != nil {
		return 0, err
	}
	r := round{l: l, q: q, deadline: deadline, snap: l.s.client.layout.Load(), unasked: cfg.Plan.Groups}
	if _, created := r.snap.PlannedBy(l.bucket); !created {
		return r.snap.Epoch + 1, nil
	}
	if r.snap.Epoch != cfg.Plan.Epoch { // The layout has just changed, so the groups may differ.
		return r.snap.Epoch, nil
	}
	slices.SortStableFunc(r.unasked, func(a, b foci.Group) int {
		return cmp.Compare(slices.Index(l.slowGroups, a), slices.Index(l.slowGroups, b))
	})
	r.responses = make(chan groupPages, len(r.unasked))
	need := l.s.opts.Read.Need(len(r.unasked))
	var cancel context.CancelFunc
	r.ctx, cancel = context.WithCancel(l.ctx)
	defer cancel()
	for len(r.waiting) < need || cfg.Hedge == 0 && len(r.unasked) > 0 {
		r.next(shareOf(len(r.waiting), need))
	}
	hedge := time.NewTicker(max(pageHedge, cfg.Hedge))
	defer hedge.Stop()
	got := 0
	for len(r.waiting) > 0 && r.newEpoch == 0 { // Under a newer layout, the other groups may be gone for good.
		select {
		case <-hedge.C:
			if len(r.unasked) > 0 {
				l.markSlow(r.waiting...)
				r.next(wire.AllKeys)
			}
		case a := <-r.responses:
			if r.take(&a); a.err == nil {
				got++
			}
		}
		if got == need {
			l.walk.Pages(r.pages, need)
			return 0, nil
		}
	}
	return r.newEpoch, noQuorumError(got, need, "keys", r.outcomes)
}

// round is one attempt to fetch a page.
type round struct {
	l        *lister
	ctx      context.Context
	q        *wire.List
	deadline time.Duration
	snap     *layout.Snapshot

	unasked   []foci.Group // unasked lists the groups that have not been asked.
	waiting   []foci.Group // waiting lists the groups that were asked and have not responded.
	responses chan groupPages
	outcomes  foci.Replicas
	pages     []listing.Page
	newEpoch  foci.Epoch
}

// groupPages is the combined response of the backends of one group.
type groupPages struct {
	group foci.Group
	pages []listing.Page
	err   error
}

// shareOf returns the subset of the keys for which the n-th group sends metadata. The need argument
// is the number of groups that must respond.
func shareOf(n, need int) wire.Share {
	switch {
	case need == 1:
		return wire.AllKeys
	case n == 0:
		return wire.FirstHalf
	case n == 1:
		return wire.SecondHalf
	}
	return 0
}

// next asks one more group, if one is left. If the listing wants metadata, the group sends it for
// the given share of the keys.
func (r *round) next(share wire.Share) {
	if len(r.unasked) == 0 {
		return
	}
	g := r.unasked[0]
	r.unasked, r.waiting = r.unasked[1:], append(r.waiting, g)
	q := *r.q
	q.Describe &= share
	q.Target = wire.Target{Epoch: r.snap.Epoch, Group: g}
	gather := r.l.walk.Gather(q, r.backendsOf(g))
	go func() {
		pages, err := r.gather(gather)
		r.responses <- groupPages{g, pages, err}
	}()
}

// take records a group's response. If the group failed, take asks another group.
func (r *round) take(a *groupPages) {
	r.waiting = slices.DeleteFunc(r.waiting, func(g foci.Group) bool { return g == a.group })
	r.outcomes = append(r.outcomes, foci.Replica{Group: a.group, Err: a.err})
	r.pages = append(r.pages, a.pages...)
	if a.err != nil {
		r.newEpoch = max(r.newEpoch, peer.StaleEpoch(a.err))
		r.l.markSlow(a.group)
		r.next(wire.AllKeys)
	}
}

// markSlow records groups that failed or were slow, so that later pages ask them last.
func (l *lister) markSlow(groups ...foci.Group) {
	for _, g := range groups {
		if !slices.Contains(l.slowGroups, g) {
			l.slowGroups = append(l.slowGroups, g)
		}
	}
}

// backendsOf returns the backends of a group with their shares of the ring.
func (r *round) backendsOf(g foci.Group) (backends []listing.Backend) {
	snap, bucket := r.snap, r.l.bucket
	shares := map[foci.BackendID]float64{}
	for owner, share := range snap.Ring.Shares(g) {
		shares[owner.Backend] = share
	}
	for i := range snap.Backends {
		if b := &snap.Backends[i]; b.Group == g {
			owns := func(key string) bool {
				owner, _, _ := snap.Owner(g, foci.ObjectID(foci.Name{Bucket: bucket, Key: key}))
				return owner == b.ID
			}
			backends = append(backends, listing.Backend{ID: b.ID, Share: shares[b.ID], Owns: owns})
		}
	}
	if len(backends) == 1 {
		backends[0].Owns = nil // The only backend owns every key, so no key needs to be hashed.
	}
	return backends
}

// gather requests a page of keys from all backends of a group.
func (r *round) gather(g *listing.Gather) ([]listing.Page, error) {
	for requests := g.Next(); len(requests) > 0; requests = g.Next() {
		var mu sync.Mutex
		eg, ctx := errgroup.WithContext(r.ctx)
		eg.SetLimit(16)
		for i := range requests {
			eg.Go(func() error {
				q := &requests[i]
				m, _, err := r.l.s.client.peer.Call(ctx, q, foci.Reg, r.deadline)
				if err != nil {
					return err
				}
				mu.Lock()
				defer mu.Unlock()
				if err := g.Reply(q, m.(*wire.ListReply)); err != nil {
					return foci.Errorf(foci.Protocol, "group %d: %w", q.Group, err)
				}
				return nil
			})
		}
		if err := eg.Wait(); err != nil {
			return nil, err
		}
	}
	return g.Pages(), nil
}
