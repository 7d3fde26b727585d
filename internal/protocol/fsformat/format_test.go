package fsformat

import (
	"encoding/hex"
	"reflect"
	"testing"
	"time"

	"github.com/foci-store/foci"
)

var (
	sampleSuper = Superblock{ID: [16]byte{1, 2, 3}, Created: 7, TTL: 10 * time.Second, Grace: time.Minute, Geometry: DefaultGeometry}
	sampleFiles = PageID{Kind: InodePage, Num: PageNumber(2, 1)}
	sampleTrash = Garbage{Blocks: []BlockID{{2, 9}}, Pages: []PageID{Root.Page().Child(5)}, Inodes: []Ino{sampleFiles.Ino(3)}}
)

func sampleDirectory() Page {
	p := Page{ID: Root.Page(), Holder: 2, Tenure: 3, Applied: 4}
	p.Set(Root.RowKey(InodeRow), (&Inode{Mode: ModeDir | 0o755, Nlink: 2, Size: 1, Parent: Root}).Encode())
	p.Set(EntryKey(sampleSuper.NameHash("a"), "a"), Entry{sampleFiles.Ino(3), ModeRegular}.Encode())
	return p
}

func sampleInodes() Page {
	p, ino := Page{ID: sampleFiles, Holder: 2, Born: 1}, sampleFiles.Ino(3)
	p.Set(ino.RowKey(InodeRow), (&Inode{Mode: ModeRegular | 0o644, UID: 5, GID: 6, Nlink: 1, Size: 99, Mtime: Timestamp{-1, 8}, Writer: 2, Changes: 1}).Encode())
	p.Set(ino.RowKey(InlineRow), "text")
	p.Set(ino.RowKey(XattrRow)+"user.a", EncodeXattr(nil))
	p.Set(ino.RowKey(LocksRow), EncodeLocks([]Lock{{Session: 2, Owner: 1, Start: 3, End: 4, PID: 5, Exclusive: true}}))
	p.Set(ino.IndexKey(StripeRow, 1), EncodeExtents([]Extent{{1, 2, BlockID{2, 0}, 3}, {7, 1, BlockID{2, 1}, 0}}))
	p.Set(ino.IndexKey(MapRow, 2), MapRef{PageNumber(2, 2), 10}.Encode())
	return p
}

// format pairs a sample object with a function that decodes an object and encodes it again.
type format struct {
	name    string
	sample  []byte
	recode  func([]byte) ([]byte, error)
	encoded string // encoded is the stored form of the sample, which must never change.
}

func recoder[T any](decode func([]byte) (T, error), encode func(*T) []byte) func([]byte) ([]byte, error) {
	return func(b []byte) ([]byte, error) {
		v, err := decode(b)
		if err != nil {
			return nil, err
		}
		return encode(&v), nil
	}
}

func pageRecoder(id PageID) func([]byte) ([]byte, error) {
	return recoder(func(b []byte) (Page, error) { return DecodePage(id, b) }, (*Page).Encode)
}

func formats() []format {
	dir, inodes := sampleDirectory(), sampleInodes()
	slot := Slot{NextBlock: 2, Delayed: sampleTrash, Changes: []PageChange{{Page: dir.ID, Rows: []Row{{dir.Rows[1].Key, ""}}}, {Page: inodes.ID, Created: true, Rows: inodes.Rows[:2]}}}
	session := Session{State: Recovered, Beat: 1, First: 2, NextBlock: 3, Seal: 4, Frozen: 5, Started: 6, PID: 7, Host: "h", Path: "/m"}
	return append(formats2(), []format{
		{"superblock", sampleSuper.Encode(), recoder(DecodeSuperblock, (*Superblock).Encode), "460110010203000000000000000000000000000e80c8afa02580b09dc2df018080800280100480024080088002e3fa34b0"},
		{"counter", Counter{2, 3}.Encode(), recoder(DecodeCounter, (*Counter).Encode), "430102037dccb710"},
		{"tree", (&Tree{2, []SessionID{3}, true}).Encode(), recoder(DecodeTree, (*Tree).Encode), "440102010301dfe5600f"},
		{"tally", (&Tally{true, 2, -3, []SessionID{4}}).Encode(), recoder(DecodeTally, (*Tally).Encode), "4e02010405010495cb5a8d"},
		{"freeze", Freeze{2, 3, true}.Encode(), recoder(DecodeFreeze, (*Freeze).Encode), "5a01020301ae7ae21c"},
		{"session", session.Encode(), recoder(DecodeSession, (*Session).Encode), "53010201020304050c070168022f6dee93e81f"},
		{"recalls", EncodeRecalls([]Recall{{dir.ID, 3, true}}), recoder(DecodeRecalls, func(r *[]Recall) []byte { return EncodeRecalls(*r) }), "520101010000000301fc093efa"},
		{"trash", (&Trash{Garbage: sampleTrash}).Encode(), recoder(DecodeTrash, (*Trash).Encode), "54010102090101000105018681808080209b55f30f"},
		{"slot", slot.Encode(), recoder(DecodeSlot, (*Slot).Encode), "4a010002020100000000010aff5538975141b327b961000281808080200000010202066114a483020506010063000000010800000002000100020664047465787401020901010001050186818080802000000090364e02"},
		{"directory", dir.Encode(), pageRecoder(dir.ID), "500101000000020304000202016114ed830100000200010000000000000001000000000aff5538975141b327b9610786818080802008ccd156f0"},
		{"inodes", inodes.Encode(), pageRecoder(inodes.ID), "50010281808080200000020000010602066114a483020506010063000000010800000002000100020664047465787402066c08010201030405010006066d000000020682808080200a060673000000010b0201020200030401020100080678757365722e61013d8a35204a"},
	}...)
}

// formats2 returns samples of the objects that have additional fields in format 2.
func formats2() []format {
	super, dir := sampleSuper, sampleDirectory()
	super.Format2, dir.History = true, History{5, []Span{{0, 2}, {3, 5}}}
	session := Session{First: 1, Inodes: -2, Format2: true}
	catalog := Catalog{
		Generation: 2, Edits: 3, Snapshots: []Snapshot{{1, "s", 4, 5, 6, 7, []BlockID{{5, 8}}}},
		Schedule: Schedule{time.Minute, 1, 2, 3, 4, 5}, Attempts: Attempts{6, 7, 8, "why"},
	}
	return []format{
		{"superblock 2", super.Encode(), recoder(DecodeSuperblock, (*Superblock).Encode), "460210010203000000000000000000000000000e80c8afa02580b09dc2df018080800280100480024080088002a296c710"},
		{"session 2", session.Encode(), recoder(DecodeSession, (*Session).Encode), "53020000010000000000000003d808eb67"},
		{"trash 2", (&Trash{sampleTrash, 3}).Encode(), recoder(DecodeTrash, (*Trash).Encode), "5402010209010100010501868180808020033d602eaa"},
		{"slot 2", sampleSmallWrite().Encode(), recoder(DecodeSlot, (*Slot).Encode), "4a0200020102818080802000000000000000000000010106067300000001060107040201050102010504646174610075123d0e"},
		{"directory 2", dir.Encode(), pageRecoder(dir.ID), "500201000000020304000202016114ed830100000200010000000000000001000000000aff5538975141b327b96107868180808020080502000203059c786a1d"},
		{"catalog", catalog.Encode(), recoder(DecodeCatalog, (*Catalog).Encode), "47020203010101730805060701050880b09dc2df0101020304050c0710037768799583f3e1"},
	}
}

func TestFormatIsStable(t *testing.T) {
	for _, f := range formats() {
		if got := hex.EncodeToString(f.sample); got != f.encoded {
			t.Errorf("%s is encoded as %s, want %s", f.name, got, f.encoded)
		}
		if again, err := f.recode(f.sample); err != nil || !reflect.DeepEqual(again, f.sample) {
			t.Errorf("%s does not survive decoding: %x, %v", f.name, again, err)
		}
	}
}

func TestEveryChangedByteIsDetected(t *testing.T) {
	for _, f := range formats() {
		for i := range f.sample {
			f.sample[i] ^= 0x10
			if _, err := f.recode(f.sample); foci.KindOf(err) != foci.Corrupt {
				t.Errorf("%s with byte %d changed: %v", f.name, i, err)
			}
			f.sample[i] ^= 0x10
			if _, err := f.recode(f.sample[:i]); foci.KindOf(err) != foci.Corrupt {
				t.Errorf("%s cut to %d bytes: %v", f.name, i, err)
			}
		}
	}
}

func TestNewerFormatIsRefused(t *testing.T) {
	if _, err := DecodeSuperblock(writer{byte(typeSuper), Format2 + 1}.finish()); foci.KindOf(err) != foci.Protocol {
		t.Errorf("got %v, want an error of kind Protocol", err)
	}
}

func TestPageUnderAnotherKeyIsRefused(t *testing.T) {
	p := sampleDirectory()
	if _, err := DecodePage(p.ID.Child(0), p.Encode()); foci.KindOf(err) != foci.Corrupt {
		t.Errorf("got %v, want an error of kind Corrupt", err)
	}
}

func TestChildrenDivideTheHashRange(t *testing.T) {
	for id := Root.Page(); id.Depth < MaxDepth; id = id.Child(int(id.Depth) % Fanout) {
		next, end := id.HashRange()
		for i := range Fanout {
			first, last := id.Child(i).HashRange()
			if first != next || id.ChildIndex(first) != i || id.ChildIndex(last) != i {
				t.Fatalf("child %d of %v has the range %x to %x", i, id, first, last)
			}
			next = last + 1
		}
		if next != end+1 {
			t.Fatalf("the children of %v end at %x, want %x", id, next-1, end)
		}
	}
}

// FuzzObjects adds a valid checksum to its input, so that the input reaches the decoders.
func FuzzObjects(f *testing.F) {
	all := formats()
	for _, format := range all {
		f.Add(format.sample[:len(format.sample)-4])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, format := range all {
			first, err := format.recode(writer(body[:len(body):len(body)]).finish())
			if err != nil {
				continue
			}
			if second, err := format.recode(first); err != nil || !reflect.DeepEqual(first, second) {
				t.Fatalf("%s changes when it is decoded again: %x, then %x, %v", format.name, first, second, err)
			}
		}
	})
}

func FuzzKeys(f *testing.F) {
	keys := []string{sampleFiles.Key(), Root.Page().Child(7).Key(), PageID{}.Key(), BlockID{2, 3}.Key(), SessionID(2).Key(), SessionID(2).RecallKey(), TrashID{1, 2, 3}.Key()}
	keys = append(keys, sampleFiles.SavedKey(Span{1, 3}), HeldKey(2, nil))
	parsers := func(key string) (matches int) {
		_, page := ParsePageKey(key)
		_, block := ParseBlockKey(key)
		_, session := ParseSessionKey(key)
		_, recall := ParseRecallKey(key)
		_, trash := ParseTrashKey(key)
		_, saved := ParseSpanKey(SavedPrefix, key)
		_, held := ParseSpanKey(HeldPrefix, key)
		for _, ok := range []bool{page, block, session, recall, trash, saved, held} {
			if ok {
				matches++
			}
		}
		return matches
	}
	for _, key := range keys {
		if f.Add(key); parsers(key) != 1 {
			f.Errorf("%d parsers accept %q, want 1", parsers(key), key)
		}
	}
	f.Fuzz(func(t *testing.T, key string) {
		if parsers(key) > 1 {
			t.Errorf("several parsers accept %q", key)
		}
	})
}
