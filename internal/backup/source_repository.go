package backup

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// OpenRepository returns a backup that [SaveTo] has written. If id is empty, it returns the newest backup of a whole
// cluster, or the newest backup of any buckets if there is none.
func OpenRepository(ctx context.Context, s repo.Store, id string) (Source, error) {
	return openPreferred(ctx, s, id, func(m *repo.Manifest) bool { return len(m.Buckets) == 0 }, func(*repo.Manifest) bool { return true })
}

func openPreferred(ctx context.Context, s repo.Store, id string, preferred, acceptable func(*repo.Manifest) bool) (Source, error) {
	m, err := repo.Open(ctx, s, id, preferred)
	if err != nil && foci.KindOf(err) == foci.NotFound && id == "" {
		m, err = repo.Open(ctx, s, id, acceptable)
	}
	if err != nil {
		return nil, err
	}
	return newStored(s, m), nil
}

// Describe summarizes a backup of a repository.
func Describe(m *repo.Manifest) Report { return newStored(nil, m).report() }

// stored is a backup in a repository.
type stored struct {
	store repo.Store
	m     *repo.Manifest
	parts []repo.Part // parts and all are parallel, and begin with the parts of the ring.
	all   []unit
}

func newStored(store repo.Store, m *repo.Manifest) *stored {
	s := &stored{store: store, m: m, parts: slices.Clone(m.Parts)}
	for i := range m.Parts {
		r := rangeOf(i, len(m.Parts))
		s.all = append(s.all, unitOf(r.First, r.Last, &m.Parts[i].Counts))
	}
	for i := range m.FileSystems {
		bucket := m.FileSystems[i].Bucket
		for _, p := range m.Volumes[bucket].Parts {
			u := unitOf(0, 0, &p.Counts)
			u.fileSystem = bucket
			s.parts, s.all = append(s.parts, p), append(s.all, u)
		}
	}
	return s
}

// rangeOf returns the token range of one of n parts; see [repo.PartOf].
func rangeOf(i, n int) ring.TokenRange {
	last := math.MaxUint64 / uint64(n)
	return ring.TokenRange{First: uint64(i) * (last + 1), Last: uint64(i)*(last+1) + last}
}

func (s *stored) String() string                    { return "backup " + s.m.ID + " in " + s.store.String() }
func (s *stored) description() *archive.Description { return &s.m.Description }
func (s *stored) units() []unit                     { return s.all }

func (s *stored) checkManifest(ctx context.Context) error {
	return repo.CheckManifest(ctx, s.store, s.m.ID)
}

func (s *stored) verifiedBytes() (n int64) {
	for _, u := range s.all {
		n += int64(u.bytes)
	}
	return n
}

func (s *stored) report() Report {
	m := archive.Manifest{Description: s.m.Description}
	for i := range s.m.Parts {
		m.Total.Add(&s.m.Parts[i].Counts)
	}
	r := reportOf(&m)
	r.InRepository, r.Incomplete, r.Scheduled = true, s.m.Incomplete, s.m.Schedule != ""
	r.Backup, r.Buckets, r.Parent, r.Written = s.m.ID, s.m.Buckets, s.m.Parent, s.m.Written
	for i, p := range s.parts {
		r.Files, r.Size = r.Files+p.Files, r.Size+p.Size
		if at := slices.IndexFunc(r.FileSystems, func(f FileSystemReport) bool { return f.Name == s.all[i].fileSystem }); at >= 0 {
			r.FileSystems[at].Objects += p.Counts.Objects
			r.FileSystems[at].Size += p.Size
		}
	}
	return r
}

// each calls visit for the wanted objects of a unit. It returns the catalog, which may be damaged; see [repo.Salvage].
func (s *stored) each(ctx context.Context, unit int, unwrap archive.UnwrapFunc, want func(*repo.Entry) bool, visit func(*repo.Object) error) (*repo.Catalog, error) {
	c, err := repo.Salvage(ctx, s.store, s.parts[unit])
	if err != nil {
		return nil, err
	}
	return c, c.Each(ctx, unwrap, want, visit)
}

// catalogLoss describes the effect of a catalog's damage. It returns nil for an intact catalog.
func catalogLoss(c *repo.Catalog) error {
	switch {
	case c.Damage == nil:
		return nil
	case c.Partial:
		return fmt.Errorf("the objects of a catalog are lost (%d in total): %w", c.Missing, c.Damage)
	}
	return fmt.Errorf("a catalog does not match its checksum, but was used anyway because its totals are correct: %w", c.Damage)
}

func isObject(e *repo.Entry) bool { return e.Kind == repo.Live || e.Kind == repo.Removed }

func (s *stored) verify(caller context.Context, o *Options, unwrap archive.UnwrapFunc, wanted func(int) bool) (*findings, error) {
	eg, ctx := errgroup.WithContext(caller)
	eg.SetLimit(o.Parallel)
	found := newFindings()
	for i, u := range s.all {
		if !wanted(i) {
			o.Progress.Bytes.Add(int64(u.bytes))
			continue
		}
		eg.Go(func() error {
			c, err := repo.Load(ctx, s.store, s.parts[i])
			if err != nil {
				return found.note(i, err)
			}
			return c.Each(ctx, unwrap, func(*repo.Entry) bool { return true }, func(object *repo.Object) error {
				return verifyObject(ctx, object, o.Progress, func(err error) error { return found.note(i, err) })
			})
		})
	}
	return found, orCanceled(caller, eg.Wait())
}

// verifyObject reads all pieces of an object, which may lie in several packs. It passes the first error of each file to
// the note function.
func verifyObject(ctx context.Context, o *repo.Object, p *Progress, note func(error) error) error {
	var noted []string
	for i := range o.Pieces {
		r, err := o.Read(ctx, i)
		if err == nil && r.Manifest {
			_, err = o.ChunksOf(r)
		}
		if o.Kind != repo.Lock {
			p.Bytes.Add(o.Pieces[i].Size())
		}
		if err == nil || isDamage(err) && slices.Contains(noted, repo.DamagedFile(err)) {
			continue
		}
		if isDamage(err) {
			noted = append(noted, repo.DamagedFile(err))
			err = withName(ctx, o, err)
		}
		if err := note(err); err != nil {
			return err
		}
	}
	return nil
}

// withName adds the name of a damaged object to an error, if the name is readable.
func withName(ctx context.Context, o *repo.Object, damage error) error {
	if name, _ := o.Name(ctx); name != (foci.Name{}) { // The damage matters more than a failure to read the name.
		return fmt.Errorf("%v: %w", name, damage)
	}
	return damage
}

func (s *stored) records(ctx context.Context, unit int, unwrap archive.UnwrapFunc, visit func(*record.Record) error) error {
	c, err := repo.Load(ctx, s.store, s.parts[unit])
	if err != nil {
		return err
	}
	return c.Each(ctx, unwrap, isObject, func(o *repo.Object) error {
		for i := range o.Pieces {
			r, err := o.Read(ctx, i)
			if err == nil {
				err = visit(r)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// selects returns a filter that passes the entries of the selected objects, and some other entries.
func selects(sel Selection) func(*repo.Entry) bool {
	tag, key := repo.BucketTag(sel.Bucket), repo.KeyOf(sel.id())
	return func(e *repo.Entry) bool {
		return isObject(e) && (sel.Bucket == "" || (e.Bucket == tag || e.Bucket == repo.AnyBucket) && (sel.Key == "" || e.Key == key))
	}
}

// withPrefix is like [selects], but reads the names, so that the content of the bucket's other objects is not read.
func withPrefix(ctx context.Context, c *repo.Catalog, sel Selection) (func(*repo.Entry) bool, error) {
	selected := map[repo.Key]bool{}
	err := c.EachOutline(ctx, nil, selects(sel), func(o *repo.Outline) error {
		name, err := o.Name(ctx)
		if name == (foci.Name{}) || sel.has(name) {
			selected[o.Key] = true
		}
		return err
	})
	return func(e *repo.Entry) bool { return selected[e.Key] }, err
}

func (s *stored) objects(ctx context.Context, unit int, sel Selection, unwrap archive.UnwrapFunc, visit func(savedObject) error, wait func() error) error {
	want := selects(sel)
	c, err := repo.Salvage(ctx, s.store, s.parts[unit])
	if err == nil && sel.Prefix != "" {
		want, err = withPrefix(ctx, c, sel)
	}
	if err == nil {
		err = c.Each(ctx, unwrap, want, func(o *repo.Object) error { return visit(o) })
	}
	if err == nil && c.Partial && sel.Key == "" { // If only one object is selected, reading all packs costs too much.
		cause := fmt.Errorf("no intact catalog lists it, so it may also have been deleted before the backup: %w", c.Damage)
		err = c.LostNames(ctx, func(n foci.Name) error {
			if !sel.has(n) || rights.IsLocks(n.Bucket) {
				return nil
			}
			return visit(lostObject{n, cause})
		})
	}
	if err == nil {
		err = catalogLoss(c)
	}
	return cmp.Or(wait(), err)
}

func (s *stored) fileSystemObjects(ctx context.Context, unit int, unwrap archive.UnwrapFunc, visit func(string, []byte, string) error, lost func(error)) error {
	c, err := s.each(ctx, unit, unwrap, isObject, func(o *repo.Object) error {
		first, data, err := readJoined(ctx, o)
		if isDamage(err) {
			lost(withName(ctx, o, err))
			return nil
		}
		if err != nil {
			return err
		}
		return visit(first.Name.Key, data, first.Encryption.Key())
	})
	if err == nil && c.Damage != nil {
		lost(catalogLoss(c))
	}
	return err
}

// readJoined returns the first record of a file system's object, and the object's content.
func readJoined(ctx context.Context, o *repo.Object) (first *record.Record, data []byte, err error) {
	if first, err = o.Read(ctx, 0); err != nil {
		return nil, nil, err
	}
	data = slices.Clip(first.Payload)
	for i := 1; i < len(o.Pieces); i++ {
		r, err := o.Read(ctx, i)
		if err != nil {
			return nil, nil, err
		}
		data = append(data, r.Payload...)
	}
	return first, data, nil
}
