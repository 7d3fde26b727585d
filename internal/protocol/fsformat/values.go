package fsformat

// The bits of [Inode.Mode]. They have the values of st_mode on Linux.
const (
	ModeType        = 0o170000 // ModeType masks the file type.
	ModeSocket      = 0o140000
	ModeSymlink     = 0o120000
	ModeRegular     = 0o100000
	ModeBlockDevice = 0o060000
	ModeDir         = 0o040000
	ModeCharDevice  = 0o020000
	ModeFIFO        = 0o010000
	ModePerm        = 0o7777 // ModePerm masks the permissions, with the setuid, setgid and sticky bits.
	ModeSetgid      = 0o2000
)

// ValidMode reports whether mode has a known file type and no unknown bits.
func ValidMode(mode uint32) bool {
	switch mode &^ ModePerm {
	case ModeSocket, ModeSymlink, ModeRegular, ModeBlockDevice, ModeDir, ModeCharDevice, ModeFIFO:
		return true
	}
	return false
}

// Timestamp is a Unix time. Nsec is below one billion.
type Timestamp struct {
	Sec  int64
	Nsec uint32
}

// TimestampOf converts Unix nanoseconds.
func TimestampOf(ns int64) Timestamp {
	sec, rest := ns/1e9, ns%1e9
	if rest < 0 {
		sec, rest = sec-1, rest+1e9
	}
	return Timestamp{sec, uint32(rest)}
}

// Inode holds the attributes of a file or a directory.
type Inode struct {
	Mode, UID, GID uint32
	// Nlink counts a file's names. For a directory it is 2 plus the number of subdirectories. It is 0
	// for a removed inode, which is in the trash.
	Nlink               uint32
	Rdev                uint64
	Size                int64 // Size is in bytes, or the number of entries of a directory.
	Used                int64 // Used counts the bytes of inline content and extents.
	Atime, Mtime, Ctime Timestamp
	Parent              Ino // Parent is set for a directory. The root is its own parent.
	// Writer is the session that last changed the content. Epoch grows whenever Writer changes, and
	// Changes grows with every change of the content.
	Writer         SessionID
	Epoch, Changes uint64
	// Keeper is the session that removed the file's last name while it had the file open, or 0. The inode stays until
	// that session closes the file or ends.
	Keeper SessionID
}

// Encode returns the value of an [InodeRow].
func (n *Inode) Encode() string {
	var buf [128]byte
	w := writer(buf[:0])
	w.uints(uint64(n.Mode), uint64(n.UID), uint64(n.GID), uint64(n.Nlink), n.Rdev, uint64(n.Size), uint64(n.Used))
	for _, t := range [...]Timestamp{n.Atime, n.Mtime, n.Ctime} {
		w.int(t.Sec)
		w.uints(uint64(t.Nsec))
	}
	w.uints(uint64(n.Parent), uint64(n.Writer), n.Epoch, n.Changes, uint64(n.Keeper))
	return string(w)
}

// DecodeInode decodes the value of an [InodeRow].
func DecodeInode(value string) Inode { return (&reader{rest: value}).inode() }

func (r *reader) inode() Inode {
	n := Inode{
		Mode: r.uint32(), UID: r.uint32(), GID: r.uint32(), Nlink: r.uint32(), Rdev: r.uint64(),
		Size: int64(r.upTo(MaxFileSize)), Used: r.size(), Atime: r.timestamp(), Mtime: r.timestamp(), Ctime: r.timestamp(),
		Parent: r.ino(), Writer: r.session(), Epoch: r.uint64(), Changes: r.uint64(), Keeper: r.session(),
	}
	r.require(ValidMode(n.Mode) && n.Parent.IsDir() == (n.Mode&ModeType == ModeDir))
	return n
}

func (r *reader) timestamp() Timestamp { return Timestamp{r.int(), uint32(r.upTo(1e9 - 1))} }

// Entry is the target of a name in a directory.
type Entry struct {
	Ino  Ino
	Mode uint32 // Mode holds only the file type.
}

// Encode returns the value of an [EntryRow].
func (e Entry) Encode() string {
	var buf [16]byte
	w := writer(buf[:0])
	w.uints(uint64(e.Ino), uint64(e.Mode>>12))
	return string(w)
}

// DecodeEntry decodes the value of an [EntryRow].
func DecodeEntry(value string) Entry { return (&reader{rest: value}).entry() }

func (r *reader) entry() Entry {
	e := Entry{r.ino(), uint32(r.upTo(ModeType>>12)) << 12}
	r.require(e.Ino > Root && ValidMode(e.Mode) && e.Ino.IsDir() == (e.Mode == ModeDir) && e.Ino.Page().valid())
	r.require(!e.Ino.IsDir() || e.Ino.Page().Ino(0) == e.Ino)
	return e
}

// Extent maps Len bytes at offset Off of a stripe to the bytes at BlockOff of a block. The extents of a
// stripe are sorted and do not overlap. Bytes without an extent are zeros. Only one stripe refers to
// each block.
type Extent struct {
	Off, Len int
	Block    BlockID
	BlockOff int
}

// End returns the stripe offset after the extent.
func (e Extent) End() int { return e.Off + e.Len }

// EncodeExtents returns the value of a [StripeRow], which is empty if there are no extents.
func EncodeExtents(extents []Extent) string {
	if len(extents) == 0 {
		return ""
	}
	w := make(writer, 0, 16*len(extents))
	w.count(len(extents))
	end := 0
	for _, e := range extents {
		w.uints(uint64(e.Off-end), uint64(e.Len))
		w.blockID(e.Block)
		w.uints(uint64(e.BlockOff))
		end = e.End()
	}
	return string(w)
}

// DecodeExtents decodes the value of a [StripeRow]. An empty value gives no extents.
func DecodeExtents(value string) []Extent { return (&reader{rest: value}).extents() }

func (r *reader) extents() []Extent {
	end := 0
	return readList(r, func() Extent {
		e := Extent{Off: end + int(r.upTo(MaxBlockSize)), Len: int(r.upTo(MaxBlockSize)), Block: r.blockID(), BlockOff: int(r.upTo(MaxBlockSize))}
		end = e.End()
		r.require(e.Len > 0 && end <= MaxBlockSize && e.BlockOff+e.Len <= MaxBlockSize)
		return e
	})
}

// MapRef points from an inode to one of its map pages.
type MapRef struct {
	Num  uint64
	Used int64 // Used counts the bytes of the page's extents.
}

// Page returns the map page.
func (m MapRef) Page() PageID { return PageID{Kind: MapPage, Num: m.Num} }

// Encode returns the value of a [MapRow].
func (m MapRef) Encode() string {
	var w writer
	w.uints(m.Num, uint64(m.Used))
	return string(w)
}

// DecodeMapRef decodes the value of a [MapRow].
func DecodeMapRef(value string) MapRef { return (&reader{rest: value}).mapRef() }

func (r *reader) mapRef() MapRef {
	m := MapRef{r.uint64(), r.size()}
	r.require(m.Page().valid())
	return m
}

// Lock is a granted flock or fcntl lock. It is void once its session has ended.
type Lock struct {
	Session    SessionID
	Owner      uint64 // Owner is the kernel's lock owner on the session's host.
	Start, End uint64 // End is the last locked byte.
	PID        uint32
	Exclusive  bool
	Flock      bool
}

// EncodeLocks returns the value of a [LocksRow], which is empty if there are no locks.
func EncodeLocks(locks []Lock) string {
	if len(locks) == 0 {
		return ""
	}
	var w writer
	w.count(len(locks))
	for _, l := range locks {
		w.uints(uint64(l.Session), l.Owner, l.Start, l.End, uint64(l.PID))
		w.bool(l.Exclusive)
		w.bool(l.Flock)
	}
	return string(w)
}

// DecodeLocks decodes the value of a [LocksRow]. An empty value gives no locks.
func DecodeLocks(value string) []Lock { return (&reader{rest: value}).locks() }

func (r *reader) locks() []Lock {
	return readList(r, func() Lock {
		l := Lock{Session: r.session(), Owner: r.uint64(), Start: r.uint64(), End: r.uint64(), PID: r.uint32(), Exclusive: r.bool(), Flock: r.bool()}
		r.require(l.Start <= l.End)
		return l
	})
}
