package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Browser lists and reads the content of a backup. It needs no cluster, and writes nothing to the backup.
//
// Its methods skip damaged data and continue. Call [Browser.Report] last, to learn what they have skipped.
type Browser struct {
	Options
	from     Source
	m        *archive.Description
	client   *client.Client
	failures *failures
}

// Browse returns a browser for a backup. Encrypted objects need their master key in o.Masters, or on the nodes of c's
// cluster. The client may be nil.
func Browse(from Source, c *client.Client, o Options) *Browser {
	return &Browser{Options: o.defaults(), from: from, m: from.description(), client: c, failures: new(failures)}
}

// Summarize describes a backup.
func Summarize(from Source) Report { return from.report() }

// Report describes the backup. If the browser has met damage or lost objects, the report lists them, and the error
// matches [ErrIncomplete].
func (b *Browser) Report() (Report, error) { return b.failures.report(b.from.report()) }

// IsFileSystem reports whether the backup has a file system in the bucket.
func (b *Browser) IsFileSystem(bucket string) bool { return b.m.FileSystem(bucket) != nil }

// unwrap returns the function that unwraps the keys of the backup's files. It changes nothing in the cluster.
func (b *Browser) unwrap(ctx context.Context) archive.UnwrapFunc {
	if b.client == nil {
		return func(w archive.WrappedKey) ([]byte, error) { return unwrapLocally(b.from, b.Masters, w) }
	}
	o := b.Options
	o.DryRun = true
	return newRestoring(b.client, b.from, o).unwrap(ctx)
}

// tolerate notes damage and returns nil. It returns other errors unchanged.
func (b *Browser) tolerate(err error) error {
	if isDamage(err) {
		b.failures.add(err)
		return nil
	}
	return err
}

// noteOmissions notes the selected objects that the cluster had lost when the backup was made.
func (b *Browser) noteOmissions(sel Selection) {
	for _, o := range b.m.Omissions {
		if sel.Bucket == "" || o.FileSystem == sel.Bucket || sel.describesLoss(o) {
			b.failures.add(errors.New("the backup is incomplete: " + o.Text))
		}
	}
}

// eachUnit calls read concurrently for the units that may hold selected objects.
func (b *Browser) eachUnit(ctx context.Context, sel Selection, read func(ctx context.Context, unit int) error) error {
	eg, reading := errgroup.WithContext(ctx)
	eg.SetLimit(b.Parallel)
	for i, u := range b.from.units() {
		if sel.mayBeIn(u) {
			eg.Go(func() error { return cmp.Or(context.Cause(reading), b.tolerate(read(reading, i))) })
		}
	}
	return orCanceled(ctx, eg.Wait())
}

// named returns a visitor that passes only the selected objects to visit. It notes the objects whose names are lost.
func (b *Browser) named(ctx context.Context, sel Selection, visit func(foci.Name, savedObject) error) func(savedObject) error {
	return func(o savedObject) error {
		name, err := o.Name(ctx)
		switch {
		case err != nil:
		case name == foci.Name{}:
			_, err = o.Read(ctx, o.Records()[0])
			err = b.tolerate(fmt.Errorf("one or more objects with unreadable names are lost: %w", cmp.Or[error](err, foci.Corrupt)))
		case sel.has(name):
			err = visit(name, o)
		}
		if isDamage(err) { // A source skips damage that it finds itself, but it must stop when the visitor returns an error.
			return &stopError{err}
		}
		return err
	}
}

// outlines calls visit for the selected objects of a unit, whose records may lack their payloads. If unwrap is nil,
// encrypted records also lack their metadata. In a repository, outlines skips an object if the want function rejects
// the object's catalog entry.
func (b *Browser) outlines(ctx context.Context, unit int, sel Selection, unwrap archive.UnwrapFunc, want func(*repo.Entry) bool, visit func(foci.Name, savedObject) error) error {
	each := b.named(ctx, sel, visit)
	s, ok := b.from.(*stored)
	if !ok {
		return b.from.objects(ctx, unit, sel, unwrap, each, func() error { return nil })
	}
	c, err := repo.Salvage(ctx, s.store, s.parts[unit])
	if err != nil {
		return err
	}
	selected := selects(sel)
	err = c.EachOutline(ctx, unwrap, func(e *repo.Entry) bool { return selected(e) && want(e) }, func(o *repo.Outline) error { return each(o) })
	return cmp.Or(err, catalogLoss(c))
}

func anyEntry(*repo.Entry) bool { return true }

// The values of [BucketSummary.Kind].
const (
	KindBucket     = "bucket"
	KindFileSystem = "file system"
	KindExport     = "export"
)

// BucketSummary describes a bucket of a backup.
type BucketSummary struct {
	Name string `json:"name"`
	Kind string `json:"kind"`
	// Objects counts the objects with current content. It is zero for a file system.
	Objects int64 `json:"objects"`
	// Stored is the space that the bucket takes in the backup, with its versions and after compression.
	Stored int64 `json:"stored"`
}

// Buckets returns the buckets, file systems and exports, sorted by name.
func (b *Browser) Buckets(ctx context.Context) ([]BucketSummary, error) {
	var mu sync.Mutex
	all := map[string]BucketSummary{}
	exists := map[string]bool{} // A removed bucket still has the tombstones of its objects.
	add := func(s BucketSummary) {
		mu.Lock()
		defer mu.Unlock()
		was := all[s.Name]
		all[s.Name] = BucketSummary{s.Name, KindBucket, was.Objects + s.Objects, was.Stored + s.Stored}
		exists[s.Name] = exists[s.Name] || s.Objects > 0 || s.Stored == 0
	}
	if err := b.eachUnit(ctx, Selection{}, func(ctx context.Context, unit int) error { return b.countUnit(ctx, unit, add) }); err != nil {
		return nil, err
	}
	for name := range b.m.Settings {
		add(BucketSummary{Name: name})
	}
	maps.DeleteFunc(all, func(name string, _ BucketSummary) bool { return rights.IsReserved(name) || !exists[name] })
	for name := range b.m.Exports {
		all[name] = BucketSummary{Name: name, Kind: KindExport}
	}
	r := b.from.report()
	for _, f := range r.FileSystems {
		all[f.Name] = BucketSummary{Name: f.Name, Kind: KindFileSystem, Stored: f.Size}
	}
	for _, text := range omissionWarnings(&r) {
		b.Warn(text)
	}
	return slices.SortedFunc(maps.Values(all), func(x, y BucketSummary) int { return strings.Compare(x.Name, y.Name) }), nil
}

// countUnit passes the totals of a unit's buckets to the add function, in any number of calls. A call with zero totals
// reports a bucket's marker.
//
// A catalog has the totals for each bucket tag, so one object of each tag is read to learn the bucket's name. The
// records of the reserved bucket are all read, because an empty bucket is visible only through its marker there.
func (b *Browser) countUnit(ctx context.Context, unit int, add func(BucketSummary)) error {
	totals := map[uint32]*BucketSummary{}
	want := func(e *repo.Entry) bool {
		if e.Bucket == repo.BucketTag(reserved.Bucket) || e.Bucket == repo.AnyBucket {
			return true
		}
		total, seen := totals[e.Bucket]
		if !seen {
			total = new(BucketSummary)
			totals[e.Bucket] = total
		}
		total.Stored += storedSize(e)
		if e.Kind == repo.Live {
			total.Objects++
		}
		return !seen
	}
	return b.outlines(ctx, unit, Selection{}, nil, want, func(name foci.Name, o savedObject) error {
		if e, ok := o.(*repo.Outline); ok && totals[e.Bucket] != nil {
			totals[e.Bucket].Name = name.Bucket
			add(*totals[e.Bucket])
			return nil
		}
		current, err := b.itemsOf(ctx, name, o, false)
		if bucket, ok := strings.CutPrefix(name.Key, reserved.Marker); ok && name.Bucket == reserved.Bucket && len(current) > 0 {
			add(BucketSummary{Name: bucket})
		}
		total := BucketSummary{Name: name.Bucket, Objects: int64(len(current))}
		switch o := o.(type) {
		case *repo.Outline:
			total.Stored = storedSize(o.Entry)
		case *fileObject:
			for _, frame := range o.spans {
				total.Stored += frame.length
			}
		}
		add(total)
		return err
	})
}

func storedSize(e *repo.Entry) (n int64) {
	for i := range e.Pieces {
		n += e.Pieces[i].Size()
	}
	return n
}

// requireBucket is called if a selection matches nothing. It returns nil if the selection is an empty bucket of the
// backup, or if damage may have hidden the matching objects.
func (b *Browser) requireBucket(ctx context.Context, sel Selection) error {
	if e, ok := b.m.Exports[sel.Bucket]; ok {
		return &foci.Error{
			Kind: foci.Invalid, Where: "export " + sel.Bucket, Msg: "the backup has only the definition of an export, and no objects",
			Fix: "name its files in the file system, below " + strings.TrimSuffix(e.FileSystem+"/"+strings.Trim(e.Directory, "/"), "/"),
		}
	}
	_, exists := b.m.Settings[sel.Bucket]
	marker := Selection{Bucket: reserved.Bucket, Key: reserved.Marker + sel.Bucket}
	err := b.eachUnit(ctx, marker, func(ctx context.Context, unit int) error {
		return b.outlines(ctx, unit, marker, nil, anyEntry, func(name foci.Name, o savedObject) error {
			current, err := b.itemsOf(ctx, name, o, false)
			exists = exists || len(current) > 0
			return err
		})
	})
	if err != nil || b.failures.total() > 0 || exists && sel == (Selection{Bucket: sel.Bucket}) {
		return err
	}
	return notInBackup(b.from, sel)
}

// Fail adds an item that the caller has left out to the report. The error must name the item.
func (b *Browser) Fail(err error) { b.failures.add(err) }

// Warn adds a warning to the report, unless the report has the same warning.
func (b *Browser) Warn(text string) { b.failures.addWarning(text) }
