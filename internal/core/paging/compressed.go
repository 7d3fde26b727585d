package paging

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/compress"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Compressed reads a range of the content of one compressed record. The caller does the following:
//
//  1. Call [Compressed.Needs]. Fetch that range of the record's payload, and pass it to [Compressed.Add].
//  2. Repeat step 1 until nothing is needed. There are at most two fetches: the table of blocks, and the range's blocks.
//  3. Call [Compressed.Expand].
//  4. If Expand fails and [Compressed.Restart] returns true, start again at step 1.
//
// The bytes in the Start field and of every fetch must stay valid until Expand has returned.
type Compressed struct {
	Entry          record.Entry
	Offset, Length uint32 // Offset and Length select a nonempty range of the content.
	Start          []byte // Start holds the first bytes of the payload, and may be empty.

	blocks []byte // blocks is nil unless the range's blocks were fetched separately from Start.
	// needsAll reports that the read must fetch the complete payload.
	needsAll bool
}

// Needs returns the range of the payload to fetch next. The length n is zero if nothing is needed.
func (c *Compressed) Needs() (offset, n uint32) {
	switch {
	case c.blocks != nil, len(c.Start) == int(c.Entry.Length):
		return 0, 0
	case c.needsAll, c.wantsAllBlocks(), !c.hasTable() && c.Entry.Length <= compress.Block:
		// A complete payload is verified against the record's hash, and replicas read a short payload completely anyway.
		return 0, c.Entry.Length
	case !c.hasTable():
		return 0, min(compress.TableLength(uint32(c.Entry.Size)), c.Entry.Length)
	}
	t, err := c.table()
	if err != nil {
		return 0, 0 // Expand reports the error.
	}
	from, to := t.Span(c.Offset, c.Length)
	if int(to) <= len(c.Start) {
		return 0, 0
	}
	return from, to - from
}

// Restart prepares to read the complete payload, and reports false if the read has already done so. A replica sends the
// table without verifying it, so the table may be damaged. A fetch of the complete payload makes the replica notice the
// damage, and the fetch then moves on to another replica.
func (c *Compressed) Restart() bool {
	if len(c.Start) == int(c.Entry.Length) {
		return false
	}
	c.Start, c.blocks, c.needsAll = nil, nil, true
	return true
}

func (c *Compressed) wantsAllBlocks() bool {
	return c.Offset < compress.Block && uint64(c.Offset+c.Length) > (c.Entry.Size-1)/compress.Block*compress.Block
}

func (c *Compressed) hasTable() bool {
	return len(c.Start) >= int(compress.TableLength(uint32(c.Entry.Size)))
}

func (c *Compressed) table() (compress.Table, error) {
	return compress.ParseTable(c.Start, uint32(c.Entry.Size), c.Entry.Length)
}

// Request returns the request for a range of the payload. A group that has a different record with the same version is skipped.
func (c *Compressed) Request(id foci.ID, offset, n uint32) Request {
	want := c.Entry
	return Request{
		Fetch:  wire.Fetch{ID: id, From: want.Version, To: want.Version, Limit: 1, Offset: offset, MaxBytes: n},
		Wanted: func(e *wire.FetchedEntry) bool { return e.Same(&want) },
	}
}

// Add supplies the range of the payload that [Compressed.Needs] has named.
func (c *Compressed) Add(offset uint32, payload []byte) {
	if offset == 0 {
		c.Start = payload
	} else {
		c.blocks = payload
	}
}

// Expand fills dst, which must have c.Length bytes, with the verified content. It fails with Corrupt.
func (c *Compressed) Expand(dst []byte) error {
	t, err := c.table()
	if err != nil {
		return err
	}
	blocks := c.blocks
	if blocks == nil {
		from, to := t.Span(c.Offset, c.Length)
		blocks = c.Start[from:to]
	}
	return t.Expand(dst, c.Offset, blocks)
}
