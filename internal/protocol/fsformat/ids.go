package fsformat

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// SessionID identifies a session: one mount, from its start until it ends or is recovered. IDs are
// positive and are never reused.
type SessionID uint32

// MaxSession is the highest session ID. It keeps inode numbers below 2^63.
const MaxSession SessionID = 1<<24 - 1

// Ino is an inode number. The lowest bit is set for a directory, the next six bits are the inode's
// index in its page, and the remaining bits are the page's number.
type Ino uint64

// Root is the inode number of the root directory.
const Root Ino = 1

const (
	inoPageShift = 7
	// MaxPageInodes is the number of inodes that can share a page.
	MaxPageInodes = 64
)

// IsDir reports whether the inode is a directory.
func (i Ino) IsDir() bool { return i&1 == 1 }

// Page returns the page that stores the inode, or its [MovedRow].
func (i Ino) Page() PageID {
	if i.IsDir() {
		return PageID{Kind: DirectoryPage, Num: uint64(i) >> inoPageShift}
	}
	return PageID{Kind: InodePage, Num: uint64(i) >> inoPageShift}
}

// OwnPage returns the page that stores a file after the file has left its shared page. It exists only in format 2.
func (i Ino) OwnPage() PageID {
	return PageID{Kind: InodePage, Num: uint64(i) >> inoPageShift, Depth: 1, Prefix: uint64(i) >> 1 % MaxPageInodes}
}

// IsOwnPage reports whether the page is a result of [Ino.OwnPage].
func (p PageID) IsOwnPage() bool {
	return p.Kind == InodePage && p.Depth == 1 && p.Prefix < MaxPageInodes
}

// PageKind is the type of a page. Mounts take leases in the order of these constants.
type PageKind uint8

// The kinds of pages.
const (
	RenamePage    PageKind = iota // has no rows; its lease serializes moves of directories
	DirectoryPage                 // a directory's inode and entries, or a part of its entries
	InodePage                     // inodes other than directories
	MapPage                       // extents of a part of a large file
	numPageKinds
)

const (
	splitBits = 3
	// Fanout is the number of pages into which a full directory page splits.
	Fanout = 1 << splitBits
	// MaxDepth is the depth at which directory pages stop splitting.
	MaxDepth = 16
)

// PageID identifies a page. The zero value is the rename page.
type PageID struct {
	Kind  PageKind
	Depth uint8 // Depth counts the splits between a directory's first page and this page.
	// Num is unique in the file system, with two exceptions. All pages of a directory share one number. An
	// [Ino.OwnPage] has the same number as the page that first stored the file.
	Num    uint64
	Prefix uint64 // Prefix holds the leading 3*Depth bits of the name hashes in a directory page.
}

// PageNumber returns the n-th page number of a session.
func PageNumber(s SessionID, n uint32) uint64 { return uint64(s)<<32 | uint64(n) }

// Ino returns the inode with the given index in an inode page, or the directory that owns a directory page.
func (p PageID) Ino(index int) Ino {
	if p.Kind == DirectoryPage {
		return Ino(p.Num<<inoPageShift | 1)
	}
	return Ino(p.Num<<inoPageShift | uint64(index)<<1)
}

// Child returns the i-th of the [Fanout] pages into which a directory page splits.
func (p PageID) Child(i int) PageID {
	return PageID{Kind: p.Kind, Num: p.Num, Depth: p.Depth + 1, Prefix: p.Prefix<<splitBits | uint64(i)}
}

// ChildIndex returns the index of the child page that holds a name hash.
func (p PageID) ChildIndex(hash uint64) int {
	return int(hash>>(hashBits-splitBits*(int(p.Depth)+1))) % Fanout
}

// HashRange returns the lowest and the highest name hash that belong in a directory page.
func (p PageID) HashRange() (first, last uint64) {
	rest := hashBits - splitBits*int(p.Depth)
	return p.Prefix << rest, (p.Prefix+1)<<rest - 1
}

// Compare orders pages. A mount that needs several leases takes them in this order.
func (p PageID) Compare(o PageID) int {
	return cmp.Or(cmp.Compare(p.Kind, o.Kind), cmp.Compare(p.Num, o.Num), cmp.Compare(p.Depth, o.Depth), cmp.Compare(p.Prefix, o.Prefix))
}

func (p PageID) valid() bool {
	return p.Kind < numPageKinds && p.Num>>32 <= uint64(MaxSession) && p.Depth <= MaxDepth &&
		(p.IsOwnPage() || p.Prefix>>(splitBits*p.Depth) == 0 && (p.Depth == 0 || p.Kind == DirectoryPage))
}

// BlockID identifies a block. Each session numbers its blocks from 0.
type BlockID struct {
	Session SessionID
	Seq     uint64
}

// The keys of the objects that exist once in a file system.
const (
	SuperKey   = "super"
	CounterKey = "counter"
	FreezeKey  = "freeze"
	CatalogKey = "catalog"
	TreeKey    = "tree"
)

// The key prefixes of the other objects.
const (
	PagePrefix    = "p/"
	BlockPrefix   = "b/"
	SessionPrefix = "s/"
	JournalPrefix = "j/"
	RecallPrefix  = "r/"
	TrashPrefix   = "t/"
	SavedPrefix   = "o/"
	HeldPrefix    = "h/"
)

const pageLetters = "rdim"

// Key returns the page's object key.
func (p PageID) Key() string {
	return fmt.Sprintf("%s%c/%x/%x/%x", PagePrefix, pageLetters[p.Kind], p.Num, p.Depth, p.Prefix)
}

// NeighborPrefix returns a prefix of the page's key. Up to 256 consecutively numbered pages share that prefix.
func (p PageID) NeighborPrefix() string {
	return fmt.Sprintf("%s%c/%x", PagePrefix, pageLetters[p.Kind], p.Num>>8)
}

// Key returns the block's object key. The keys of a session's blocks sort by number.
func (b BlockID) Key() string { return fmt.Sprintf("%s%012x", b.Session.BlockPrefix(), b.Seq) }

// Key returns the key of the session object.
func (s SessionID) Key() string { return fmt.Sprintf("%s%06x", SessionPrefix, uint32(s)) }

// RecallKey returns the key of the session's recall list.
func (s SessionID) RecallKey() string { return fmt.Sprintf("%s%06x", RecallPrefix, uint32(s)) }

// BlockPrefix returns the common prefix of the keys of the session's blocks.
func (s SessionID) BlockPrefix() string { return fmt.Sprintf("%s%06x/", BlockPrefix, uint32(s)) }

// JournalPrefix returns the common prefix of the keys of the session's journal slots.
func (s SessionID) JournalPrefix() string { return fmt.Sprintf("%s%06x/", JournalPrefix, uint32(s)) }

// SlotKey returns the key of a slot of the session's journal.
func (s SessionID) SlotKey(n uint64) string { return fmt.Sprintf("%s%012x", s.JournalPrefix(), n) }

// TrashID identifies a trash object. The keys of trash objects sort by Due.
type TrashID struct {
	Due     int64     // Due is the Unix time in milliseconds from which the content may be deleted.
	Session SessionID // Session wrote the slots that freed the content.
	Slot    uint64    // Slot is the last of those slots.
}

// Key returns the key of the trash object.
func (t TrashID) Key() string {
	return fmt.Sprintf("%s%012x/%06x/%x", TrashPrefix, t.Due, uint32(t.Session), t.Slot)
}

// ParsePageKey is the inverse of [PageID.Key].
func ParsePageKey(key string) (PageID, bool) {
	letter, rest, _ := strings.Cut(strings.TrimPrefix(key, PagePrefix), "/")
	n := hexFields(rest)
	p := PageID{Kind: PageKind(strings.Index(pageLetters, letter)), Num: n[0], Depth: uint8(n[1]), Prefix: n[2]}
	return p, p.valid() && p.Key() == key
}

// ParseBlockKey is the inverse of [BlockID.Key].
func ParseBlockKey(key string) (BlockID, bool) {
	n := hexFields(strings.TrimPrefix(key, BlockPrefix))
	b := BlockID{SessionID(n[0]), n[1]}
	return b, b.Key() == key
}

// ParseSessionKey is the inverse of [SessionID.Key].
func ParseSessionKey(key string) (SessionID, bool) {
	s := SessionID(hexFields(strings.TrimPrefix(key, SessionPrefix))[0])
	return s, s.Key() == key
}

// ParseRecallKey is the inverse of [SessionID.RecallKey].
func ParseRecallKey(key string) (SessionID, bool) {
	s := SessionID(hexFields(strings.TrimPrefix(key, RecallPrefix))[0])
	return s, s.RecallKey() == key
}

// ParseTrashKey is the inverse of [TrashID.Key].
func ParseTrashKey(key string) (TrashID, bool) {
	n := hexFields(strings.TrimPrefix(key, TrashPrefix))
	t := TrashID{int64(n[0]), SessionID(n[1]), n[2]}
	return t, t.Key() == key
}

// hexFields parses up to three numbers that slashes separate. It ignores errors, because the callers
// format the result again and compare it with the key.
func hexFields(s string) (n [3]uint64) {
	for i, field := range strings.SplitN(s, "/", len(n)) {
		n[i], _ = strconv.ParseUint(field, 16, 63)
	}
	return n
}
