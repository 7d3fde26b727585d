package fsformat

import (
	"crypto/sha256"
	"encoding/binary"
	"strings"
)

// Row is a key and a value in a page. A stored value is never empty. In a journal slot, an empty value
// deletes the row.
type Row struct{ Key, Value string }

// RowKind is the type of a row.
type RowKind byte

// The key of an inode's row is the low seven bits of the inode number, one of these kinds, and a suffix.
const (
	InodeRow  RowKind = 'a' // an [Inode]
	InlineRow RowKind = 'd' // the content of a small file, or the target of a symbolic link
	LocksRow  RowKind = 'l' // a list of [Lock]
	MapRow    RowKind = 'm' // a [MapRef]; the suffix is the map's index in the file
	MovedRow  RowKind = 'o' // replaces all rows of a file that has moved to [Ino.OwnPage]
	StripeRow RowKind = 's' // a list of [Extent]; the suffix is the stripe's index in the file
	XattrRow  RowKind = 'x' // an extended attribute; the suffix is its name
)

// The keys of a directory's other rows start with one of these kinds, and sort after the inode's rows.
const (
	SplitRow RowKind = 0xfe // marks a page whose entries have moved to its children
	EntryRow RowKind = 0xff // an [Entry]; the key continues with the name hash and the name
)

const (
	// SplitKey is the key of the [SplitRow], and SplitValue is its value.
	SplitKey, SplitValue = "\xfe", "1"
	// MovedValue is the value of a [MovedRow].
	MovedValue = "1"
	// EntryPrefix starts the key of every [EntryRow].
	EntryPrefix = "\xff"
)

// Limits of the format.
const (
	MaxName      = 255      // MaxName is the longest name of a file or an extended attribute, in bytes.
	MaxTarget    = 4095     // MaxTarget is the longest target of a symbolic link, in bytes.
	MaxXattrs    = 16 << 10 // MaxXattrs limits the total size of an inode's extended attributes.
	MaxFileSize  = 16 << 40 // MaxFileSize is the largest size of a file, in bytes.
	MaxBlockSize = 4 << 20  // MaxBlockSize is the largest size of a stripe and of a block.
)

const (
	hashBits = 63
	// MinHash is the lowest name hash. Hashes serve as readdir offsets, and 0, 1 and 2 stand for the
	// start, "." and "..".
	MinHash = 3
)

// Kind returns the row's type.
func (r Row) Kind() RowKind {
	if k := RowKind(r.Key[0]); k >= SplitRow {
		return k
	}
	return RowKind(r.Key[1])
}

// Ino returns the inode to which a row of an inode page or a directory page belongs.
func (r Row) Ino(page PageID) Ino { return page.Ino(int(r.Key[0] >> 1)) }

// Index returns the index of a [MapRow] or a [StripeRow].
func (r Row) Index() uint32 { return binary.BigEndian.Uint32([]byte(r.Key[2:])) }

// XattrName returns the name of an [XattrRow].
func (r Row) XattrName() string { return r.Key[2:] }

// XattrValue returns the value of an [XattrRow].
func (r Row) XattrValue() string { return r.Value[1:] }

// EncodeXattr returns the row value for an extended attribute, which may be empty.
func EncodeXattr(value []byte) string { return "=" + string(value) }

// EntryHash returns the name hash of an [EntryRow].
func (r Row) EntryHash() uint64 { return binary.BigEndian.Uint64([]byte(r.Key[1:9])) }

// EntryName returns the name of an [EntryRow].
func (r Row) EntryName() string { return r.Key[9:] }

// RowPrefix returns the common prefix of the keys of all rows of the inode.
func (i Ino) RowPrefix() string { return string([]byte{byte(i) & 0x7f}) }

// RowKey returns the key of the inode's row of a kind. For kinds with a suffix, it returns the common
// prefix of the keys.
func (i Ino) RowKey(k RowKind) string { return string([]byte{byte(i) & 0x7f, byte(k)}) }

// IndexKey returns the key of a [MapRow] or a [StripeRow].
func (i Ino) IndexKey(k RowKind, index uint32) string {
	return string(binary.BigEndian.AppendUint32([]byte{byte(i) & 0x7f, byte(k)}, index))
}

// EntryKey returns the key of a directory entry.
func EntryKey(hash uint64, name string) string {
	var b [9]byte
	b[0] = byte(EntryRow)
	binary.BigEndian.PutUint64(b[1:], hash)
	return string(b[:]) + name
}

// NameHash returns the hash that places a name in its directory. The hash is cryptographic and depends
// on the file system's ID, so that chosen names cannot collide or crowd into one page.
func (s *Superblock) NameHash(name string) uint64 {
	var buf [len(s.ID) + MaxName]byte
	sum := sha256.Sum256(append(append(buf[:0], s.ID[:]...), name...))
	return max(binary.BigEndian.Uint64(sum[:])>>(64-hashBits), MinHash)
}

// ValidName reports whether a directory entry may have the name.
func ValidName(name string) bool {
	return name != "" && len(name) <= MaxName && name != "." && name != ".." && !strings.ContainsAny(name, "/\x00")
}

// validKey reports whether a page may have a row with this key.
func (r Row) validKey(page PageID) bool {
	dir := page.Kind == DirectoryPage
	switch {
	case r.Key == "" || page.Kind == RenamePage:
		return false
	case r.Key == SplitKey:
		return dir && page.Depth < MaxDepth
	case r.Key[:1] == EntryPrefix:
		if !dir || len(r.Key) < 10 {
			return false
		}
		first, last := page.HashRange()
		return max(first, MinHash) <= r.EntryHash() && r.EntryHash() <= last && ValidName(r.EntryName())
	case len(r.Key) < 2 || r.Key[0] > 0x7f || dir && page.Depth > 0 || dir && r.Key[0] != 1 || !dir && r.Key[0]&1 == 1:
		return false
	case page.Kind == MapPage && r.Kind() != StripeRow, page.IsOwnPage() && r.Ino(page).OwnPage() != page:
		return false
	}
	switch r.Kind() {
	case InodeRow, LocksRow:
		return len(r.Key) == 2
	case MovedRow:
		return len(r.Key) == 2 && !dir && page.Depth == 0
	case InlineRow:
		return len(r.Key) == 2 && !dir
	case MapRow, StripeRow:
		return len(r.Key) == 6 && !dir
	case XattrRow:
		return len(r.Key) > 2 && len(r.Key) <= 2+MaxName
	}
	return false
}

// validValue reports whether the value of a row with a valid key is well-formed.
func (r Row) validValue(page PageID) bool {
	in := &reader{rest: r.Value}
	switch r.Kind() {
	case InodeRow:
		isDir := in.inode().Mode&ModeType == ModeDir
		in.require(isDir == (page.Kind == DirectoryPage))
	case LocksRow:
		in.locks()
	case MapRow:
		in.mapRef()
	case StripeRow:
		in.extents()
	case EntryRow:
		in.entry()
	case XattrRow:
		return r.validXattr()
	default:
		return r.Value != ""
	}
	return in.done()
}

func (w *writer) rows(rows []Row) {
	w.count(len(rows))
	for _, row := range rows {
		w.string(row.Key)
		w.string(row.Value)
	}
}

// rows reads the sorted rows of a page. If changes is true, rows may have empty values.
func (r *reader) rows(page PageID, changes bool) []Row {
	previous := ""
	return readList(r, func() Row {
		row := Row{r.string(), r.string()}
		r.require(row.Key > previous && row.validKey(page) && (changes && row.Value == "" || row.validValue(page)))
		previous = row.Key
		return row
	})
}

// RowsSize returns an upper bound of the encoded size of rows.
func RowsSize(rows []Row) int {
	size := 0
	for _, row := range rows {
		size += len(row.Key) + len(row.Value) + 6
	}
	return size
}
