package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/atrest"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/reads"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

var (
	testCode      = record.Code{Data: 2, Parity: 1}
	fullForm      = record.Shard{}
	secondShard   = erasure.ShardAt(testCode, 1)
	parityShard   = erasure.ShardAt(testCode, 2)
	missingStub   = record.Shard{Form: record.FormMissing, Code: testCode}
	unwrittenStub = record.Shard{Form: record.FormUnwritten, Code: testCode}
	allForms      = []record.Shard{fullForm, secondShard, parityShard, missingStub, unwrittenStub}
)

// codableSize is odd, so that the last data shard has padding.
const codableSize = record.MinCoded + 1

var codablePayload = pattern(7, codableSize)

func codable(op record.Op, key string, at int64) record.Record {
	return storetest.Record(op, key, at, codablePayload, []byte("meta"))
}

func codableChunk(index uint32, at int64) record.Record {
	r := storetest.Chunk(1, index, at, pattern(at, 2*record.MinCodedChunk))
	r.Meta = (&record.ChunkMeta{Upload: foci.UploadID{1}, Index: index}).Append(nil)
	r.Seal()
	return r
}

func inForm(full *record.Record, form record.Shard) record.Record {
	switch {
	case form.IsFull():
		return *full
	case form.Form.IsStub():
		return full.InForm(form, make([]byte, record.ShardSumSize))
	}
	return erasure.Derive(full, form)
}

func reformOf(b *Backend, full *record.Record, from, to record.Shard) *wire.Store {
	return &wire.Store{Target: wire.Target{Epoch: b.Epoch()}, Record: inForm(full, to), Reform: true, From: from}
}

func reform(t *testing.T, b *Backend, full *record.Record, from, to record.Shard) {
	t.Helper()
	if dup, err := storetest.PutStore(b, reformOf(b, full, from, to)); dup || err != nil {
		t.Fatalf("change from %v to %v: duplicate %v, %v", from, to, dup, err)
	}
}

func inspect(t *testing.T, b *Backend, r *record.Record) wire.Inspected {
	t.Helper()
	rep, err := b.Inspect(&wire.Inspect{ID: r.ID, Version: r.Version, Sum: true})
	noError(t, err)
	return rep
}

// wantForm checks every call that shows a record's stored form.
func wantForm(t *testing.T, b *Backend, full *record.Record, form record.Shard) {
	t.Helper()
	want := inForm(full, form)
	got, err := b.Forms().Read(full.ID, full.Version)
	noError(t, err)
	if got.Entry != want.Entry || !bytes.Equal(got.Meta, want.Meta) || !bytes.Equal(got.Payload, want.Payload) {
		t.Fatalf("read %+v, want %+v", got.Entry, want.Entry)
	}
	rep, body, err := b.Fetch(&wire.Fetch{ID: full.ID, From: full.Version, To: full.Version, MaxBytes: foci.MaxPayload, Mode: wire.FetchStored}, nil)
	if err != nil || rep.Entries[0].Entry != want.Entry || !bytes.Equal(body, want.Payload) {
		t.Fatalf("fetched %+v (%v), want %+v", rep.Entries, err, want.Entry)
	}
	held := inspect(t, b, full)
	if !held.Held || held.Damaged || held.Shard != form || held.Hash != full.Hash || form.Form == record.FormShard && held.Sum != want.ShardSum() {
		t.Fatalf("inspected %+v, want form %v", held, form)
	}
}

func TestFirstShardRaisesDirectoryFormat(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	r := codable(record.OpPut, "k", 1)
	storeAll(t, b, r)
	if b.Forms().HasShards() {
		t.Error("a full copy counts as a shard")
	}
	reform(t, b, &r, fullForm, secondShard)
	reform(t, b, &r, secondShard, fullForm)
	closeIt(t, b)
	b = open(t, testOptions(disk))
	defer closeIt(t, b)
	if wantIdentity(t, disk, `"shards":true`); !b.Forms().HasShards() {
		t.Error("the directory has forgotten its shard")
	}
}

// TestWriteOverAnotherForm checks Have and an ordinary Put for every pair of a held form and a sent form.
func TestWriteOverAnotherForm(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	for i := range len(allForms) * len(allForms) {
		held, sent, r := allForms[i/len(allForms)], allForms[i%len(allForms)], codableChunk(uint32(i), 1)
		storeAll(t, b, inForm(&r, held))
		state, err := b.Have(r.ID, r.Version, r.Hash, sent)
		dup, putErr := storetest.Put(b, inForm(&r, sent))
		if err := errors.Join(err, putErr); err != nil || dup != held.Satisfies(sent) || dup != (state == wire.HaveStored) {
			t.Errorf("%v over %v: state %v, duplicate %v, %v", sent, held, state, dup, err)
		}
		if !dup {
			held = sent
		}
		wantForm(t, b, &r, held)
	}
}

func TestReformRules(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	r := codableChunk(0, 1)
	if dup, err := storetest.PutStore(b, reformOf(b, &r, fullForm, secondShard)); !dup || err != nil || inspect(t, b, &r) != (wire.Inspected{Unknown: true}) {
		t.Errorf("change of an absent record: duplicate %v, %v", dup, err)
	}
	storeAll(t, b, r)
	if dup, err := storetest.PutStore(b, reformOf(b, &r, missingStub, unwrittenStub)); !dup || err != nil {
		t.Errorf("change from a form that is not held: duplicate %v, %v", dup, err)
	}
	otherHash, otherSize, small := r, r, storetest.Record(record.OpPut, "small", 1, []byte("content"), nil)
	otherHash.Hash[0]++
	otherSize.Size++
	stale := reformOf(b, &r, fullForm, secondShard)
	noError(t, storetest.Adopt(b, 5))
	for s, kind := range map[*wire.Store]foci.Kind{
		stale: foci.StaleLayout,
		reformOf(b, &otherHash, fullForm, missingStub): foci.Conflict,
		reformOf(b, &otherSize, fullForm, missingStub): foci.Conflict,
		reformOf(b, &small, fullForm, missingStub):     foci.Invalid,
	} {
		_, err := storetest.PutStore(b, s)
		wantKind(t, err, kind)
	}
	wantForm(t, b, &r, fullForm)
	noError(t, b.RaiseWatermark(0, 1<<64-1, storetest.At(100)))
	reform(t, b, &r, fullForm, secondShard)
}

// TestFormsAreDecidedInLogOrder queues several writes of one record before the first write is durable.
func TestFormsAreDecidedInLogOrder(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	r := codableChunk(0, 1)
	plain := func(form record.Shard) *wire.Store { return &wire.Store{Record: inForm(&r, form)} }
	writes := []*wire.Store{plain(missingStub), plain(fullForm), plain(parityShard), reformOf(b, &r, missingStub, unwrittenStub), reformOf(b, &r, fullForm, secondShard), plain(missingStub)}
	dups, ended := make([]bool, len(writes)), make(chan error, len(writes))
	var items []commit.Item
	for i, s := range writes {
		items = append(items, commit.Item{Store: s, Done: func(dup bool, err error) { dups[i] = dup; ended <- err }})
	}
	noError(t, b.queue.Put(items...))
	for range writes {
		noError(t, <-ended)
	}
	if want := []bool{false, false, true, true, false, true}; !slices.Equal(dups, want) {
		t.Errorf("duplicates %v, want %v", dups, want)
	}
	wantForm(t, b, &r, secondShard)
}

// TestFormsAreInvisible checks that states, digests, usage and descriptions do not depend on the form.
func TestFormsAreInvisible(t *testing.T) {
	t.Parallel()
	r, chunk := versionAfter(0, 1, codablePayload), codableChunk(0, 1)
	var want string
	for _, form := range allForms {
		b := open(t, testOptions(vfs.NewCrashable()))
		versionModel{}.inherit(t, b, inForm(&r, form), inForm(&chunk, form), record.Keep{ID: r.Version, At: r.Version}.Record(r.ID, r.Name))
		sumsHold(t, b)
		state, stat, statErr := b.Stat(r.ID)
		_, inline, queryErr := b.Query(chunk.ID, foci.MaxPayload)
		page, listErr := b.List(&wire.List{Bucket: r.Name.Bucket, Describe: wire.FirstHalf | wire.SecondHalf})
		set, setErr := b.VersionSet(&wire.VersionSet{ID: r.ID})
		log, _, fetchErr := b.Fetch(&wire.Fetch{ID: r.ID}, nil)
		usage, usageErr := b.Usage(r.Name.Bucket)
		candidates, _, gcErr := b.Garbage().candidates(foci.ID{}, chunk.ID, storetest.Now, 0)
		noError(t, errors.Join(statErr, queryErr, listErr, setErr, fetchErr, usageErr, gcErr))
		got := fmt.Sprint(state, *stat, page, set, log, usage, candidates, b.Stats().AllSum)
		if form.IsFull() {
			want = got
		}
		if got != want || (inline != nil) != form.IsFull() || len(candidates) != 1 || !set.Rows[0].Present {
			t.Errorf("form %v: inline %v, and\n%s\nwant\n%s", form, inline != nil, got, want)
		}
		closeIt(t, b)
	}
}

func TestFetchOfCodedContent(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	base, plain, coded := codable(record.OpPut, "k", 1), storetest.Record(record.OpAppend, "k", 2, []byte("tail"), nil), codable(record.OpAppend, "k", 3)
	storeAll(t, b, inForm(&base, secondShard), plain, inForm(&coded, parityShard))
	from, _ := secondShard.Span(codableSize)
	for name, c := range map[string]struct {
		f       wire.Fetch
		want    []byte
		decodes uint32
	}{
		"within the shard":    {f: wire.Fetch{Offset: from + 5, MaxBytes: 100 << 10}, want: codablePayload[from+5:][:100<<10]},
		"up to a later shard": {f: wire.Fetch{Offset: from, MaxBytes: foci.MaxPayload}, want: slices.Concat(codablePayload[from:], plain.Payload)},
		"no payload":          {},
		"before the shard":    {f: wire.Fetch{Offset: from - 1, MaxBytes: 10}, decodes: 10},
		"everything":          {f: wire.Fetch{MaxBytes: foci.MaxPayload}, decodes: codableSize},
		"parity":              {f: wire.Fetch{From: coded.Version, MaxBytes: 10}, decodes: 10},
	} {
		c.f.ID = base.ID
		rep, content, err := b.Open(&c.f)
		noError(t, err)
		first, last := &rep.Entries[0], rep.Entries[len(rep.Entries)-1]
		if content.NeedsDecoding() != (c.decodes > 0) || c.decodes > 0 && (first.Bytes != c.decodes || content.Size() > 0) ||
			first.Entry != first.Full() || last.Entry != coded.Entry || string(first.Meta) != "meta" {
			t.Errorf("%s: %+v with %d bytes", name, rep.Entries, content.Size())
		}
		noError(t, content.Close())
		_, body, err := b.Fetch(&c.f, nil)
		c.f.Mode = wire.FetchLocal
		_, local, localErr := b.Fetch(&c.f, nil)
		if c.decodes > 0 && (!errors.Is(err, reads.ErrCoded) || foci.KindOf(localErr) != foci.NotFound) ||
			c.decodes == 0 && errors.Join(err, localErr) != nil || !bytes.Equal(body, c.want) || !bytes.Equal(local, c.want) {
			t.Errorf("%s: %d bytes, %v; locally %d bytes, %v", name, len(body), err, len(local), localErr)
		}
	}
}

func TestEncryptedForms(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	o, keys := withKeys(compactOptions(disk))
	b := open(t, o)
	r := secretRecord(record.OpPut, "k", 1, codableSize, marked)
	r.AddSalt("", func() record.Salt { return record.Salt{1} })
	storeAll(t, b, r)
	for i := 1; i <= len(allForms); i++ {
		reform(t, b, &r, allForms[i-1], allForms[i%len(allForms)])
		wantForm(t, b, &r, allForms[i%len(allForms)])
	}
	reform(t, b, &r, fullForm, secondShard)
	keys.byDefault.Store(true)
	unmarked := secretRecord(record.OpPut, "unmarked", 1, codableSize, "")
	storeAll(t, b, inForm(&unmarked, parityShard))
	keys.byDefault.Store(false)
	storeAll(t, b, unmarked)
	wantNoPlainText(t, disk)

	keys.lost.Store(true)
	compactNow(t, b)
	b = rebuilt(t, b, o)
	defer closeIt(t, b)
	if held, err := b.Inspect(&wire.Inspect{ID: r.ID, Version: r.Version}); err != nil || held.Shard != secondShard {
		t.Errorf("without the key: %+v, %v", held, err)
	}
	if _, err := b.Inspect(&wire.Inspect{ID: r.ID, Version: r.Version, Sum: true}); !errors.Is(err, atrest.ErrNoKey) || len(known(b)) > 0 {
		t.Errorf("checksum without the key: %v", err)
	}
	keys.lost.Store(false)
	wantForm(t, b, &r, secondShard)
	_, body, err := b.Fetch(&wire.Fetch{ID: r.ID, Offset: codableSize - 70_000, MaxBytes: foci.MaxPayload}, nil)
	if err != nil || !bytes.Equal(body, r.Payload[codableSize-70_000:]) {
		t.Errorf("range of the shard: %d bytes, %v", len(body), err)
	}
}

func TestShrinkingUsesReserve(t *testing.T) {
	t.Parallel()
	disk := &smallDisk{FS: vfs.NewCrashable()}
	disk.free.Store(1 << 30)
	b := open(t, testOptions(disk))
	defer closeIt(t, b)
	r := codable(record.OpPut, "k", 1)
	storeAll(t, b, r)
	disk.free.Store(uint64(b.opts.ReserveBytes * 3 / 4))
	reform(t, b, &r, fullForm, secondShard)
	_, err := storetest.PutStore(b, reformOf(b, &r, secondShard, fullForm))
	wantKind(t, err, foci.ReadOnly)
}

func TestScanOfForms(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	small := 0
	putMany(t, b, reads.ScanStep, func() record.Record { small++; return newRecord(small, 1) })
	oldShard, oldFull, current := codable(record.OpPut, "a", 1), codable(record.OpPut, "a", 2), codable(record.OpPut, "a", 3)
	erased, noncurrent, chunk := versionAfter(0, 1, codablePayload), versionAfter(1, 2, codablePayload), codableChunk(0, 1)
	offered := []record.Record{inForm(&oldShard, secondShard), current, noncurrent, inForm(&chunk, missingStub)}
	freed, freeing := codableChunk(1, 1), storetest.Chunk(1, 1, 2, nil)
	storeAll(t, b, inForm(&freed, secondShard), freeing)
	versionModel{}.inherit(t, b, slices.Concat(offered, []record.Record{oldFull, erased, versionAfter(2, 3, nil), erasureOf(&erased, false)})...)
	for _, maxHeld := range []int{1, len(offered)} {
		all := finishSweep(t, sweepOfAll(b, maxHeld))
		for _, r := range offered {
			if !slices.Contains(all, reads.HeldRecord{ID: r.ID, Bucket: r.Name.Bucket, Entry: r.Entry}) {
				t.Errorf("version %v of %v is not offered", r.Version, r.Name)
			}
		}
		if len(all) != len(offered) {
			t.Errorf("%d records with room for %d, want %d", len(all), maxHeld, len(offered))
		}
	}
	if held := inspect(t, b, &oldShard); !held.Replaced || held.Unknown || inspect(t, b, &current).Replaced {
		t.Errorf("a replaced record is inspected as %+v", held)
	}
}
