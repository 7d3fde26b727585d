package fsformat

import "time"

// Superblock holds the settings of a file system. Only an upgrade changes it.
type Superblock struct {
	ID      [16]byte // ID is random.
	Created int64    // Created is in Unix nanoseconds.
	// TTL is how long a session may go without a heartbeat before another mount recovers it.
	TTL time.Duration
	// Grace is how long deleted data stays readable for mounts that have the file open.
	Grace time.Duration
	Geometry
	// Format2 reports that the file system has format 2, and therefore a [Catalog].
	Format2 bool
}

// Geometry holds the sizes that decide where data and metadata are stored.
type Geometry struct {
	StripeSize    uint32 // StripeSize is the size of the ranges into which a file is cut, and the largest block.
	InlineSize    uint32 // InlineSize is the size limit of content that is stored in an inode's page.
	DirectStripes uint32 // DirectStripes is the number of leading stripes whose extents are in the inode's page.
	MapStripes    uint32 // MapStripes is the number of stripes that one map page covers.
	PageInodes    uint32 // PageInodes is the number of inodes in an inode page.
	PageEntries   uint32 // PageEntries is the number of entries at which a directory page splits.
	MaxExtents    uint32 // MaxExtents is the number of blocks above which a stripe is defragmented. A stripe's limits on extents are multiples of it.
}

// DefaultGeometry is the geometry of new file systems.
var DefaultGeometry = Geometry{
	StripeSize: MaxBlockSize, InlineSize: 2 << 10, DirectStripes: 4, MapStripes: 256,
	PageInodes: MaxPageInodes, PageEntries: 1024, MaxExtents: 256,
}

func (g *Geometry) fields() []*uint32 {
	return []*uint32{&g.StripeSize, &g.InlineSize, &g.DirectStripes, &g.MapStripes, &g.PageInodes, &g.PageEntries, &g.MaxExtents}
}

func (g *Geometry) valid() bool {
	return g.StripeSize >= 1 && g.StripeSize <= MaxBlockSize && g.InlineSize <= g.StripeSize && g.DirectStripes >= 1 &&
		g.MapStripes >= 1 && g.PageInodes >= 1 && g.PageInodes <= MaxPageInodes && g.PageEntries >= 1 && g.MaxExtents >= 1
}

// Format returns the format of the file system.
func (s *Superblock) Format() int {
	if s.Format2 {
		return Format2
	}
	return Format1
}

// Encode returns the content of the superblock's object.
func (s *Superblock) Encode() []byte {
	w := newObject(typeSuper, 0)
	w.string(string(s.ID[:]))
	w.int(s.Created)
	w.uints(uint64(s.TTL), uint64(s.Grace))
	for _, f := range s.fields() {
		w.uints(uint64(*f))
	}
	if s.Format2 {
		w.beginFormat2()
	}
	return w.finish()
}

// DecodeSuperblock decodes a superblock. It fails with Corrupt if the object is damaged, and with
// Protocol if the file system has a newer format.
func DecodeSuperblock(b []byte) (s Superblock, err error) {
	err = decodeObject(b, typeSuper, "superblock", func(r *reader) {
		id := r.string()
		copy(s.ID[:], id)
		s.Created, s.TTL, s.Grace = r.int(), time.Duration(r.size()), time.Duration(r.size())
		for _, f := range s.fields() {
			*f = r.uint32()
		}
		s.Format2 = r.format2
		r.require(len(id) == len(s.ID) && s.TTL > 0 && s.valid())
	})
	return s, err
}

// Counter hands out session IDs.
type Counter struct {
	Last  SessionID // Last is the highest ID that has been handed out.
	Nonce uint64    // Nonce is chosen by the mount that allocated the last ID, so that this mount can recognize its own write.
}

// Encode returns the content of the counter's object.
func (c Counter) Encode() []byte {
	w := newObject(typeCounter, 0)
	w.uints(uint64(c.Last), c.Nonce)
	return w.finish()
}

// DecodeCounter decodes the session counter. It fails with Corrupt if the object is damaged.
func DecodeCounter(b []byte) (c Counter, err error) {
	err = decodeObject(b, typeCounter, "session counter", func(r *reader) { c = Counter{r.session(), r.uint64()} })
	return c, err
}

// SessionState is a stage in the life of a session. A session that ends cleanly stays Live until it deletes
// its object.
type SessionState uint8

// The states, in the order in which a session passes through them.
const (
	Live      SessionState = iota
	Dead                   // another mount has started the recovery
	Recovered              // the journal has been replayed, and the session's leases and locks are void
	Swept                  // the journal and the uncommitted blocks have been deleted
)

// Session is the stored state of a session.
type Session struct {
	State SessionState
	Beat  uint64 // Beat grows with every write by the session's mount.
	// First is the first journal slot that may hold changes which are not in the stored pages. Earlier slots are
	// deleted.
	First uint64
	// NextBlock is the [Slot.NextBlock] of the slot before First. In the states Recovered and Swept, it is the
	// NextBlock of the last slot.
	NextBlock uint64
	Seal      uint64 // Seal is the slot that marks the end of the dead session's journal. It is set in the states Recovered and Swept.
	// Frozen is the [Freeze.ID] of the freeze that the mount has obeyed: the mount has written a checkpoint and has
	// stopped changing the file system.
	Frozen uint64
	Inodes int64 // Inodes is the [Slot.Inodes] of the last slot that was committed when the object was written.

	Started    int64 // Started is in Unix nanoseconds.
	PID        uint32
	Host, Path string

	// Format2 reports that the session may write slots in one round trip. A recovery must then
	// order its seal above those slots.
	Format2 bool
}

// CannotFreeze is the value of [Session.Frozen] while the mount has no space for its changes. No freeze has this ID.
const CannotFreeze = 1 << 63

// Disowns reports whether a page that is leased to the session is a leftover, which must be treated as missing.
// Recovery replays the journal from the slot s.First on, and clears [Page.Born] in every page that those slots created.
// If a page's Born field still names such a slot after the recovery, then the real page was deleted, and a delayed
// write has stored this copy afterwards.
func (s *Session) Disowns(p *Page) bool { return s.State >= Recovered && p.Born >= s.First }

// Encode returns the content of the session's object.
func (s *Session) Encode() []byte {
	w := newObject(typeSession, len(s.Host)+len(s.Path))
	w.uints(uint64(s.State), s.Beat, s.First, s.NextBlock, s.Seal, s.Frozen)
	w.int(s.Started)
	w.uints(uint64(s.PID))
	w.string(s.Host)
	w.string(s.Path)
	if s.Format2 {
		w.beginFormat2()
		w.int(s.Inodes)
	}
	return w.finish()
}

// DecodeSession decodes a session. It fails with Corrupt if the object is damaged.
func DecodeSession(b []byte) (s Session, err error) {
	err = decodeObject(b, typeSession, "session", func(r *reader) {
		s = Session{
			State: SessionState(r.upTo(uint64(Swept))), Beat: r.uint64(), First: r.uint64(), NextBlock: r.uint64(), Seal: r.uint64(),
			Frozen: r.uint64(), Started: r.int(), PID: r.uint32(), Host: r.string(), Path: r.string(), Format2: r.format2,
		}
		if s.Format2 {
			s.Inodes = r.int()
		}
		r.require(s.First >= 1)
	})
	return s, err
}

// Recall asks a session to release its lease on a page.
type Recall struct {
	Page   PageID
	Tenure uint64 // Tenure identifies the lease, so that an old recall does not affect a later lease.
	Write  bool   // Write reports that the requester wants to take the lease. It is false for a reader.
}

// EncodeRecalls returns the content of a session's recall list.
func EncodeRecalls(recalls []Recall) []byte {
	w := newObject(typeRecalls, 16*len(recalls))
	w.count(len(recalls))
	for _, c := range recalls {
		w.pageID(c.Page)
		w.uints(c.Tenure)
		w.bool(c.Write)
	}
	return w.finish()
}

// DecodeRecalls decodes a recall list. It fails with Corrupt if the object is damaged.
func DecodeRecalls(b []byte) (recalls []Recall, err error) {
	err = decodeObject(b, typeRecalls, "recall list", func(r *reader) {
		recalls = readList(r, func() Recall { return Recall{r.pageID(), r.uint64(), r.bool()} })
	})
	return recalls, err
}

// Freeze asks all mounts to stop changing the file system and deleting objects. It exists only while
// a backup or a check runs, and is void once its owner's session has ended.
type Freeze struct {
	Owner  SessionID
	Seq    uint32 // Seq counts the owner's freezes.
	Thawed bool   // Thawed reports that changes may continue, and only deletion stays paused.
}

// ID returns a number that no other freeze has.
func (f Freeze) ID() uint64 { return uint64(f.Owner)<<32 | uint64(f.Seq) }

// Encode returns the content of the freeze object.
func (f Freeze) Encode() []byte {
	w := newObject(typeFreeze, 0)
	w.uints(uint64(f.Owner), uint64(f.Seq))
	w.bool(f.Thawed)
	return w.finish()
}

// DecodeFreeze decodes the freeze object. It fails with Corrupt if the object is damaged.
func DecodeFreeze(b []byte) (f Freeze, err error) {
	err = decodeObject(b, typeFreeze, "freeze", func(r *reader) {
		f = Freeze{r.session(), r.uint32(), r.bool()}
		r.require(f.Owner != 0)
	})
	return f, err
}
