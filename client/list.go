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

// ListOptions choose the keys of a bucket; the zero value is all of them.
type ListOptions struct {
	// Prefix selects keys that begin with it. Empty: all.
	Prefix string
	// Delimiter groups keys, as folders do: keys that are equal up to its first
	// occurrence after Prefix make one item. Empty: each key is an item.
	Delimiter string
	// After selects the keys above it: a key, or with Delimiter a common prefix, which
	// stands for all of its keys. It need not exist. A common prefix below After is an
	// item, as in S3, if a key above After begins with it: "a/" after "a/1", if there
	// is "a/2". Empty: from the beginning.
	After string
	// Limit is the maximum of items. Zero: all; of ListPage 1,000.
	Limit int
	// Removed includes removed keys while nodes keep their tombstones: at least 24
	// hours.
	Removed bool
	// Meta includes the metadata of each key.
	Meta bool
}

// Item is a key, or the common prefix of several keys.
type Item struct {
	Key      string
	Prefix   bool         // Key is a common prefix; all fields below are zero
	Removed  bool         // there is no content: Version is a remove, or a later one is (only with ListOptions.Meta)
	Size     int64        // bytes of content
	Version  foci.Version // the newest of the key
	Modified time.Time    // the time of Version
	Appends  int          // as in Info
	Meta     []byte       // as in Info, with ListOptions.Meta

	// Hash identifies content and metadata together, as one put stored them: where two
	// items have the same, both are equal. It is no defence against forgeries, and of
	// large objects and parts each upload has its own. Zero: unknown, as of an object
	// with appends.
	Hash [16]byte
}

// Page is a part of a list.
type Page struct {
	Items []Item
	// Next is After for the next page. Empty: this is the last one.
	Next string
}

// pageLimit is the default limit of items of a page.
const pageLimit = 1000

// ListPage lists the first keys above o.After, at most o.Limit. A key written between
// two calls is on the next page if it belongs there. ListPage fails as List does.
func (s *Session) ListPage(ctx context.Context, bucket string, o ListOptions) (Page, error) {
	limit := o.Limit
	if limit <= 0 {
		limit = pageLimit
	}
	o.Limit = limit + 1
	var p Page
	for item, err := range s.List(ctx, bucket, o) {
		if err != nil {
			return Page{}, err
		}
		if len(p.Items) == limit {
			p.Next = p.Items[limit-1].Key
			break
		}
		p.Items = append(p.Items, item)
	}
	return p, nil
}

// List yields the keys of a bucket in byte order, page by page. A page has every
// write that was complete before the page was read. When no quorum of groups answers,
// List yields an error last: it never ends early without one.
func (s *Session) List(ctx context.Context, bucket string, o ListOptions) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		if err := foci.ValidateBucket(bucket); err != nil {
			yield(Item{}, err)
			return
		}
		if len(o.Prefix) > foci.MaxKeyLen {
			yield(Item{}, foci.Errorf(foci.Invalid, "prefix of %d bytes, keys have at most %d", len(o.Prefix), foci.MaxKeyLen))
			return
		}
		o.After = o.After[:min(len(o.After), foci.MaxKeyLen)]
		l := listed{s: s, ctx: ctx, bucket: bucket}
		if err := l.run(o, yield); err != nil {
			yield(Item{}, &foci.Error{Kind: foci.KindOf(err), Op: "list", Where: bucket, Msg: err.Error(), Err: foci.Cause(err)})
		}
	}
}

// listed is a listing under way.
type listed struct {
	s      *Session
	ctx    context.Context
	bucket string
	walk   *listing.Walk
	late   []foci.Group // that did not answer in time: asked last from now on
}

// run yields item after item; it returns nil when yield returns false.
func (l *listed) run(o ListOptions, yield func(Item, error) bool) error {
	if len(o.Delimiter) > foci.MaxKeyLen {
		o.Delimiter = "" // no key has it
	}
	l.walk = listing.New(listing.Options{
		Bucket: l.bucket, Prefix: o.Prefix, Delimiter: o.Delimiter, After: o.After, Removed: o.Removed, Limit: o.Limit, Describe: o.Meta,
	})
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
		var read map[int]Item
		if o.Meta {
			if read, err = l.describe(step.Items); err != nil {
				return err
			}
		}
		for i := range step.Items {
			item, ok := read[i]
			if !ok {
				item = itemOf(&step.Items[i])
			}
			if !yield(item, nil) {
				return nil
			}
		}
	}
}

// describe reads the objects of which no replica has told the metadata, and returns their items by index.
func (l *listed) describe(items []listing.Item) (map[int]Item, error) {
	const atOnce = 64
	var mu sync.Mutex
	read := map[int]Item{}
	eg, ctx := errgroup.WithContext(l.ctx)
	eg.SetLimit(atOnce)
	for i := range items {
		if it := &items[i]; it.Prefix || it.Described || !it.Vote.Exists() || it.Vote.Base.IsZero() {
			continue
		}
		eg.Go(func() error {
			info, err := l.s.Stat(ctx, foci.Name{Bucket: l.bucket, Key: items[i].Key})
			item := Item{Key: items[i].Key, Size: info.Size, Version: info.Version, Modified: time.Unix(0, info.Version.Time), Appends: info.Appends, Meta: info.Meta}
			if err != nil && foci.KindOf(err) == foci.NotFound {
				item, err = itemOf(&items[i]), nil
				item.Removed = true
			}
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			read[i] = item
			return nil
		})
	}
	return read, givenUp(l.ctx, eg.Wait())
}

func itemOf(i *listing.Item) Item {
	if i.Prefix {
		return Item{Key: i.Key, Prefix: true}
	}
	v := newest(&i.Vote)
	return Item{
		Key: i.Key, Removed: !i.Vote.Exists(), Size: int64(i.Vote.Size),
		Version: v, Modified: time.Unix(0, v.Time), Hash: i.Tag.Hash, Appends: appends(&i.Vote), Meta: i.Meta,
	}
}

// read finds the state of keys on which the groups do not agree.
func (l *listed) read(keys []string) error {
	const atOnce = 16
	votes := make([]record.Vote, len(keys))
	eg, ctx := errgroup.WithContext(l.ctx)
	eg.SetLimit(atOnce)
	for i, key := range keys {
		eg.Go(func() error {
			found, err := l.s.find(ctx, foci.Name{Bucket: l.bucket, Key: key}, readVote, nil)
			votes[i] = found.Vote
			if foci.KindOf(err) == foci.NotFound {
				return nil
			}
			return err
		})
	}
	if err := eg.Wait(); err != nil {
		return givenUp(l.ctx, err)
	}
	for i, key := range keys {
		l.walk.Found(key, votes[i])
	}
	return nil
}

// pageHedge is when one more group is asked for its page, if the first ones are late. A
// page is much longer than a vote.
const pageHedge = 100 * time.Millisecond

// page gets the next page, by the newest layout that a node reports.
func (l *listed) page(q *wire.List) error {
	if l.ctx.Err() != nil {
		return canceled(context.Cause(l.ctx))
	}
	deadline := l.s.deadline(l.ctx)
	for {
		stale, err := l.ask(q, deadline)
		if stale == 0 {
			return givenUp(l.ctx, err)
		}
		if err := l.s.client.peer.AwaitLayout(l.ctx, stale, deadline); err != nil {
			return err
		}
	}
}

// ask asks all backends of a quorum of groups for their next keys, the nearest groups
// first, and more groups if some fail or are late. stale is the epoch of a newer layout, by
// which to ask again.
func (l *listed) ask(q *wire.List, deadline time.Duration) (stale foci.Epoch, err error) {
	cfg, err := l.s.configBy(foci.Name{Bucket: l.bucket}, foci.ObjectID(foci.Name{Bucket: l.bucket, Key: q.Prefix}), l.s.opts.Read, deadline)
	if err != nil {
		return 0, err
	}
	r := round{l: l, q: q, deadline: deadline, snap: l.s.client.layout.Load(), order: cfg.Plan.Groups}
	if _, created := r.snap.PlannedBy(l.bucket); !created {
		return r.snap.Epoch + 1, nil
	}
	if r.snap.Epoch != cfg.Plan.Epoch { // adopted since: the groups may be others
		return r.snap.Epoch, nil
	}
	slices.SortStableFunc(r.order, func(a, b foci.Group) int {
		return cmp.Compare(slices.Index(l.late, a), slices.Index(l.late, b))
	})
	r.answers = make(chan groupPages, len(r.order))
	need := l.s.opts.Read.Need(len(r.order))
	var enough context.CancelFunc
	r.ctx, enough = context.WithCancel(l.ctx)
	defer enough()
	for len(r.waiting) < need || cfg.Hedge == 0 && len(r.order) > 0 {
		r.next(shareOf(len(r.waiting), need))
	}
	hedge := time.NewTicker(max(pageHedge, cfg.Hedge))
	defer hedge.Stop()
	got := 0
	for len(r.waiting) > 0 {
		select {
		case <-hedge.C:
			if len(r.order) > 0 {
				l.lag(r.waiting...)
				r.next(wire.AllKeys)
			}
		case a := <-r.answers:
			if r.take(&a); a.err == nil {
				got++
			}
		}
		if got == need {
			l.walk.Pages(r.pages, need)
			return 0, nil
		}
	}
	return r.stale, tooFew(got, need, "keys", r.told)
}

// round asks for one page.
type round struct {
	l        *listed
	ctx      context.Context
	q        *wire.List
	deadline time.Duration
	snap     *layout.Snapshot

	order   []foci.Group // not asked yet
	waiting []foci.Group // asked, without an answer
	answers chan groupPages
	told    foci.Replicas
	pages   []listing.Page
	stale   foci.Epoch
}

// groupPages is what the backends of a group answered.
type groupPages struct {
	group foci.Group
	pages []listing.Page
	err   error
}

// shareOf is of which keys the n-th group tells the metadata, if so many must answer.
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

// next asks one more group, if there is one, and for the metadata of a share of the keys, if it is wanted.
func (r *round) next(share wire.Share) {
	if len(r.order) == 0 {
		return
	}
	g := r.order[0]
	r.order, r.waiting = r.order[1:], append(r.waiting, g)
	q := *r.q
	q.Describe &= share
	go func() {
		pages, err := r.l.group(r.ctx, r.snap, g, q, r.deadline)
		r.answers <- groupPages{g, pages, err}
	}()
}

// take takes a group's answer. If it failed another group is asked.
func (r *round) take(a *groupPages) {
	r.waiting = slices.DeleteFunc(r.waiting, func(g foci.Group) bool { return g == a.group })
	r.told = append(r.told, foci.Replica{Group: a.group, Err: a.err})
	r.pages = append(r.pages, a.pages...)
	if a.err != nil {
		r.stale = max(r.stale, peer.StaleEpoch(a.err))
		r.l.lag(a.group)
		r.next(wire.AllKeys)
	}
}

// lag remembers groups that failed or were late.
func (l *listed) lag(groups ...foci.Group) {
	for _, g := range groups {
		if !slices.Contains(l.late, g) {
			l.late = append(l.late, g)
		}
	}
}

// group asks all backends of a group.
func (l *listed) group(ctx context.Context, snap *layout.Snapshot, g foci.Group, q wire.List, deadline time.Duration) ([]listing.Page, error) {
	var backends []foci.BackendID
	for i := range snap.Backends {
		if snap.Backends[i].Group == g {
			backends = append(backends, snap.Backends[i].ID)
		}
	}
	pages := make([]listing.Page, len(backends))
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(16)
	for i, id := range backends {
		eg.Go(func() error {
			ask := q
			ask.Target = wire.Target{Epoch: snap.Epoch, Group: g, Backend: id}
			m, _, err := l.s.client.peer.Call(ctx, &ask, foci.Reg, deadline)
			if err != nil {
				return err
			}
			rep := m.(*wire.ListReply)
			if err := listing.Check(rep, &ask); err != nil {
				return foci.Errorf(foci.Protocol, "group %d: %w", g, err)
			}
			pages[i] = listing.Page{Group: g, ListReply: rep}
			return nil
		})
	}
	if err := eg.Wait(); err != nil {
		return nil, err
	}
	return pages, nil
}
