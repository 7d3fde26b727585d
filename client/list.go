package client

import (
	"context"
	"iter"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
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
	// At lists the keys as they were at this time; see [GetOptions]. If the cluster no longer has a key's state at that
	// time, List yields an Item with only its Key, together with a Gone error. The caller may continue the iteration.
	// Objects whose versions have all been deleted may be omitted.
	At time.Time
}

// Item is a key, or the common prefix of several keys.
type Item struct {
	Key      string
	Prefix   bool         // Prefix reports that Key is a common prefix. All fields below are then zero.
	Removed  bool         // Removed reports that Version is a remove, or that the key was removed during the listing; see [Session.List].
	Size     int64        // bytes of content
	Version  foci.Version // the key's newest version
	Modified time.Time    // the time of Written
	Appends  int          // Appends is the number of appends since the last put.
	Meta     []byte       // Meta is the object's metadata. It is set only with ListOptions.Meta.
	// VersionID and Written are as in [Info]. They are set even without ListOptions.Meta. VersionID is empty for a
	// removed key.
	VersionID VersionID
	Written   foci.Version

	// Hash identifies the content and metadata that one put stored. Items with the same nonzero Hash have equal content
	// and metadata. Equal content and metadata do not imply an equal Hash for large, multipart, compressed or encrypted
	// objects. Each write of an encrypted object has its own Hash. Hash does not protect against forgery. It is zero if
	// unknown, for example for an object with appends.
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

// ListPage returns up to o.Limit keys that sort after o.After. A key that is written between two calls appears in a
// later page if it sorts after the keys already returned. ListPage fails as List does. If the cluster no longer has the
// state of a key at o.At, ListPage returns the error together with the items before that key, and sets Page.Next to
// that key.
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
// without yielding an error: NoQuorum if some token range lacks a quorum, Denied if the client may not read
// the bucket, or Invalid if the bucket name or prefix is invalid.
//
// With o.Meta, or in a bucket with versions, a key that is removed while its page is read may be listed with
// Removed set and without metadata. This happens even without o.Removed.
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
	s      *Session
	ctx    context.Context
	bucket string
	walk   *listing.Walk
}

// run yields the items in order. It stops and returns nil when yield returns false.
func (l *lister) run(o ListOptions, yield func(Item, error) bool) error {
	walk := listing.Options{Prefix: o.Prefix, Delimiter: o.Delimiter, After: o.After, Removed: o.Removed, Limit: o.Limit, Describe: o.Meta}
	return l.batches(walk, func(items []listing.Item) (bool, error) {
		read, err := l.describe(items, &o)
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

// read runs a version query for each key on which the replicas disagree.
func (l *lister) read(keys []string) error {
	const concurrency = 16
	inline := make([]record.ReplicaState, len(keys))
	eg, ctx := errgroup.WithContext(l.ctx)
	eg.SetLimit(concurrency)
	for i, key := range keys {
		eg.Go(func() error {
			found, err := l.s.find(ctx, foci.Name{Bucket: l.bucket, Key: key}, readNoContent, nil)
			inline[i] = found.ReplicaState
			return foci.Except(err, foci.NotFound)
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

// page fetches the next page.
func (l *lister) page(q *wire.List) error {
	deadline := l.s.deadline(l.ctx)
	for l.ctx.Err() == nil {
		again, err := l.fetch(q, deadline)
		if err != nil {
			return orCanceled(l.ctx, err)
		}
		if !again { // The responses have confirmed the layout.
			return l.s.client.layout.Load().RefuseExport(l.bucket)
		}
	}
	return canceled(context.Cause(l.ctx))
}

// fetch makes one attempt to fetch a page, and reports whether the page needs another attempt.
func (l *lister) fetch(q *wire.List, deadline time.Duration) (again bool, err error) {
	s, c := l.s, l.s.client
	id := foci.ObjectID(foci.Name{Bucket: l.bucket, Key: q.Prefix})
	cfg, err := s.configWithDeadline(foci.Name{Bucket: l.bucket}, id, s.opts.Read, deadline)
	if err != nil {
		return false, err
	}
	snap := c.layout.Load()
	if _, created := snap.PlannedBy(l.bucket); !created {
		return true, c.peer.AwaitLayout(l.ctx, snap.Epoch+1, deadline)
	}
	if snap.Epoch != cfg.Plan.Epoch { // The layout has just changed, so the groups may differ.
		return true, c.peer.AwaitLayout(l.ctx, snap.Epoch, deadline)
	}
	f := l.walk.Fetch(*q, cfg, snap.Quorum(cfg.Plan.Groups, s.opts.Read.Need(len(cfg.Plan.Groups))), l.isDown)
	op := s.op(id, wire.Scope{}, l.bucket, foci.Reg, deadline)
	op.IsUnordered = true
	s.run(l.ctx, f, op)
	again, err = f.Result()
	if err != nil && c.layout.Load().LastSwitch() > snap.Epoch { // The backends that failed may have been replaced.
		return true, nil
	}
	return again, err
}

// isDown reports whether the client has lost its connections to a node, and has no relay to the node.
func (l *lister) isDown(node foci.NodeID) bool {
	paths := l.s.client.peer.Paths()
	return paths.WhyDown(node) != nil && paths.Relay(node).IsZero()
}
