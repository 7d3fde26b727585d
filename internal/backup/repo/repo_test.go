package repo

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/testmain"
)

var seeds = flag.Int("seeds", testmain.Size(25, 100), "number of seeds for TestConcurrentProcesses")

// world maps the keys of a bucket to their generations.
type world map[string]int

func recordOf(key string, generation int) *record.Record {
	n := foci.Name{Bucket: "books", Key: key}
	r := &record.Record{ID: foci.ObjectID(n), Name: n, Payload: fmt.Append(nil, generation)}
	r.Entry = record.Entry{Op: record.OpPut, Version: foci.Version{Time: 1}, Size: uint64(len(r.Payload))}
	r.Seal()
	return r
}

// saveOld is like save, but leaves out the CRCs and the manifest's copy, as release 0.5.0 does.
func saveOld(t *testing.T, s Store, w world) *Manifest {
	t.Helper()
	m, err := save(t.Context(), s, w)
	must(t, err)
	for i := range m.Parts[0].Layers {
		m.Parts[0].Layers[i].CRC32C = 0
	}
	b, err := m.encode()
	must(t, err)
	must(t, s.Put(t.Context(), rootPath(m.ID, completeSuffix), b))
	must(t, s.Delete(t.Context(), rootPath(m.ID, copySuffix)))
	return m
}

// save backs up a world as package backup does, with a checkpoint before the commit.
func save(ctx context.Context, s Store, w world) (*Manifest, error) {
	m := Manifest{Nodes: []foci.NodeID{{1}}, Parts: NewParts("", 1)}
	m.Began = time.Now()
	d, err := Begin(ctx, s, m, func(*Manifest) bool { return true })
	if err != nil {
		return nil, err
	}
	e, err := d.Edit(ctx, d.m.Parts[0])
	if err != nil {
		return nil, err
	}
	if missing, err := e.Retire(ctx); err != nil || missing > 0 {
		return nil, errors.Join(err, fmt.Errorf("%d packs are missing", missing))
	}
	wanted := map[Key]bool{}
	for _, key := range slices.Sorted(maps.Keys(w)) {
		r, sum := recordOf(key, w[key]), record.Sum{Lo: uint64(w[key])}
		wanted[KeyOf(r.ID)] = true
		if old := e.Find(KeyOf(r.ID)); old != nil && old.Sum == sum && e.Usable(&old.Pieces[0]) {
			continue
		}
		p, err := e.Add(ctx, r, "", nil)
		if err != nil {
			return nil, err
		}
		e.Set(Entry{Key: KeyOf(r.ID), Sum: sum, Kind: Live, Pieces: []Piece{p}})
	}
	for _, old := range e.Entries {
		if !wanted[old.Key] {
			e.Delete(old.Key)
		}
	}
	if d.m.Parts[0], err = e.Flush(ctx); err == nil {
		err = d.Checkpoint(ctx)
	}
	if err != nil {
		return nil, err
	}
	return d.Commit(ctx)
}

func load(ctx context.Context, s Store, m *Manifest) (world, error) {
	c, err := Load(ctx, s, m.Parts[0])
	if err != nil {
		return nil, err
	}
	w := world{}
	return w, c.Each(ctx, nil, func(*Entry) bool { return true }, func(o *Object) error {
		r, err := o.Read(ctx, 0)
		if err == nil {
			var generation int
			_, err = fmt.Sscan(string(r.Payload), &generation)
			w[r.Name.Key] = generation
		}
		return err
	})
}

// change rewrites, adds and deletes some of a number of keys.
func (w world) change(rng *rand.Rand, keys, changes int) world {
	w = maps.Clone(w)
	for range changes {
		key := fmt.Sprint(rng.IntN(keys))
		if w[key] = 1 + rng.IntN(1e9); rng.IntN(5) == 0 {
			delete(w, key)
		}
	}
	return w
}

// However many backups came before, a backup has few files and little garbage, and survives the removal of the others.
func TestLongChainStaysBounded(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	ctx, s, rng := t.Context(), newMemory(), rand.New(rand.NewPCG(1, 1))
	w, want := world{}.change(rng, 300, 700), map[string]world{}
	for range 100 {
		w = w.change(rng, 300, 5)
		m, err := save(ctx, s, w)
		must(t, err)
		want[m.ID] = w
		if p := m.Parts[0]; p.Files > maxLayers+maxSmallPacks+2 || p.Size > 3*int64(p.Counts.Bytes) || p.Counts.Live != uint64(len(w)) {
			t.Fatalf("backup %d has the part %+v", len(want), p)
		}
		if ids := slices.Sorted(maps.Keys(want)); len(ids) > 4 {
			gone := ids[rng.IntN(len(ids))]
			delete(want, gone)
			must(t, Remove(ctx, s, gone))
			_, err = Collect(ctx, s)
			must(t, err)
			w = want[slices.Max(slices.Collect(maps.Keys(want)))]
		}
		for id, w := range want {
			m, err := Open(ctx, s, id, nil)
			must(t, err)
			if got, err := load(ctx, s, m); err != nil || !maps.Equal(got, w) {
				t.Fatalf("backup %s has %d of %d objects: %v", id, len(got), len(w), err)
			}
		}
	}
	s.files["data/1_0/notes.txt"] = nil
	for id := range want {
		must(t, Remove(ctx, s, id))
	}
	if _, err := Collect(ctx, s); err != nil || len(s.dataFiles("")) != 1 {
		t.Errorf("a repository without backups has the files %q, want only the foreign file: %v", s.dataFiles(""), err)
	}
}

// Backups, removals and collections overlap, pause and are killed at any step. Every listed backup must stay complete.
func TestConcurrentProcesses(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*seeds) {
		synctest.Test(t, func(t *testing.T) { runProcesses(t, seed) })
	}
}

func runProcesses(t *testing.T, seed uint64) {
	ctx, s := t.Context(), newMemory()
	var mu sync.Mutex
	saved, removed := map[string]world{}, map[string]bool{}
	var running sync.WaitGroup
	for actor := range uint64(5) {
		rng := rand.New(rand.NewPCG(seed, actor))
		running.Go(func() {
			for w, round := (world{"constant": 1}), 0; round < 6; round++ {
				view := s.process(rng.Uint64(), rng.IntN(600))
				if actor < 3 {
					w = w.change(rng, 4, 2)
					if m, err := save(ctx, view, w); err == nil {
						mu.Lock()
						saved[m.ID] = w
						mu.Unlock()
					}
					continue
				}
				roots, _ := listRoots(ctx, view) // A killed process does nothing more.
				for _, r := range roots {
					if !r.draft || rng.IntN(3) == 0 {
						mu.Lock()
						removed[r.id] = true
						mu.Unlock()
						_ = Remove(ctx, view, r.id)
					}
				}
				_, _ = Collect(ctx, view)
				checkListed(t, seed, s)
			}
		})
	}
	running.Wait()
	checkListed(t, seed, s)
	for id, want := range saved {
		m, err := Open(ctx, s, id, nil)
		if err != nil && removed[id] {
			continue
		}
		must(t, err)
		if got, err := load(ctx, s, m); err != nil || !maps.Equal(got, want) {
			t.Errorf("seed %d: backup %s has %v, want %v: %v", seed, id, got, want, err)
		}
	}
}

// checkListed reads all backups that could be restored or become a parent. Virtual time stands still meanwhile.
func checkListed(t *testing.T, seed uint64, s *memory) {
	s.mu.Lock()
	frozen := newMemory()
	frozen.files = maps.Clone(s.files)
	s.mu.Unlock()
	all, err := List(t.Context(), frozen)
	for _, b := range all {
		if !b.Manifest.Tentative && err == nil {
			_, err = load(t.Context(), frozen, b.Manifest)
		}
	}
	if err != nil {
		t.Errorf("seed %d: %v", seed, err)
	}
}

func TestRemovedBackupCannotCommit(t *testing.T) {
	ctx, s := t.Context(), newMemory()
	d, err := Begin(ctx, s, Manifest{Parts: NewParts("", 1)}, nil)
	must(t, err)
	must(t, Remove(ctx, s, d.id))
	if _, err := d.Commit(ctx); foci.KindOf(err) != foci.Conflict {
		t.Errorf("the commit returned %v", err)
	}
	if all, err := List(ctx, s); len(all) > 0 || err != nil {
		t.Errorf("the repository lists %v, %v", all, err)
	}
}

func TestDamageIsReportedAndStopsCollection(t *testing.T) {
	for _, suffix := range []string{".pack", ".cat", completeSuffix} {
		ctx, s := t.Context(), newMemory()
		m := saveOld(t, s, world{"a": 1, "b": 2})
		for name, intact := range maps.Clone(s.files) {
			for at := 0; strings.HasSuffix(name, suffix) && at < len(intact)-1; at++ {
				s.files[name] = slices.Clone(intact)
				s.files[name][at] ^= 0x40
				got, err := Open(ctx, s, m.ID, nil)
				if err == nil {
					_, err = load(ctx, s, got)
				}
				if err == nil && !(suffix == completeSuffix && at < len(`{"format"`)) { // An unknown format field is harmless.
					t.Fatalf("%s: a flipped bit in byte %d went unnoticed", name, at)
				}
			}
		}
		if freed, err := Collect(ctx, s); freed.Files > 0 || IsDamage(err) != (suffix != ".pack") {
			t.Errorf("with a damaged %s, the collection freed %+v and returned %v", suffix, freed, err)
		}
	}
}

func TestPolicy(t *testing.T) {
	now := time.Now()
	backup := func(id string, days int, complete bool, buckets ...string) Backup {
		at := now.AddDate(0, 0, -days)
		return Backup{ID: id, Complete: complete, Manifest: &Manifest{Nodes: []foci.NodeID{{1}}, Buckets: buckets, Description: archive.Description{Began: at, Ended: at}}}
	}
	all := []Backup{
		backup("other", 99, true, "photos"),
		{ID: "damaged"},
		backup("9", 9, true), backup("killed", 8, false), backup("7", 7, true),
		backup("running", 0, false), backup("5", 5, true), backup("resumable", 4, false),
	}
	const day = 24 * time.Hour
	for p, want := range map[Policy]string{
		{}: "killed", {Keep: 1}: "9 killed 7", {Keep: 2}: "9 killed", {Keep: 3}: "killed",
		{OlderThan: day}: "9 killed 7", {OlderThan: 8 * day}: "9 killed", {Keep: 2, OlderThan: day}: "9 killed",
	} {
		if got := strings.Join(p.Select(all, now), " "); got != want {
			t.Errorf("%+v selects %q, want %q", p, got, want)
		}
	}
}

// addSamples adds the files with a suffix of a small repository to the corpus.
func addSamples(f *testing.F, suffix string) {
	s := newMemory()
	for _, w := range []world{{"a": 1, "b": 2, "c": 3, "d": 4}, {"a": 1, "b": 2, "c": 3}} {
		_, err := save(f.Context(), s, w)
		must(f, err)
	}
	for name, b := range s.files {
		if strings.HasSuffix(name, suffix) {
			f.Add(b)
		}
	}
}

func FuzzLayer(f *testing.F) {
	addSamples(f, ".cat")
	f.Fuzz(func(t *testing.T, b []byte) {
		l, err := parseLayer(b)
		if err != nil {
			return
		}
		if again, err := parseLayer(l.encode()); err != nil || !slices.Equal(again.encode(), l.encode()) {
			t.Errorf("the layer changes when it is encoded again: %v", err)
		}
	})
}

func FuzzManifest(f *testing.F) {
	addSamples(f, completeSuffix)
	f.Add([]byte(`{"parts":[{"dir":"../x"}]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = parseManifest(b) // It must not panic.
		m, err := parseManifest(fmt.Appendf(nil, `{"format":1,"manifest":%s,"sha256":%q}`, b, checksum(b)))
		if err != nil {
			return
		}
		for p := range m.AllParts() {
			if strings.ContainsAny(p.Dir, `/\`) || strings.HasPrefix(p.Dir, ".") {
				t.Errorf("the directory %q lies outside the repository", p.Dir)
			}
		}
	})
}

func FuzzFrame(f *testing.F) {
	var p archive.Packer
	for _, name := range []string{"", "default"} {
		frame, err := p.Add(recordOf("a", 1), name, func(string) ([]byte, archive.WrappedKey, error) { return make([]byte, 32), archive.WrappedKey{}, nil })
		must(f, err)
		f.Add(slices.Clone(frame))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		u := archive.Unpacker{Keys: p.Keys, Unwrap: func(archive.WrappedKey) ([]byte, error) { return make([]byte, 32), nil }}
		if r, err := u.Record(b); err == nil && r.Check() != nil {
			t.Errorf("the record is invalid: %v", r.Check())
		}
	})
}
