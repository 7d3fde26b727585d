package erasure

import (
	"math/bits"
	"slices"

	"github.com/klauspost/reedsolomon"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
)

// encoder returns the encoder of a valid code. The matrix is part of the storage format.
func encoder(c record.Code) reedsolomon.Encoder {
	enc, err := reedsolomon.New(int(c.Data), int(c.Parity), reedsolomon.WithCauchyMatrix(), reedsolomon.WithMaxGoroutines(1), reedsolomon.WithInversionCache(false))
	if err != nil {
		panic(err) // every valid code has an encoder
	}
	return enc
}

// ShardAt describes the shard at one position of a code.
func ShardAt(c record.Code, position int) record.Shard {
	return record.Shard{Form: record.FormShard, Code: c, Position: uint8(position)}
}

// Alloc supplies n bytes for a shard. The bytes need not be zeroed. A nil Alloc supplies garbage-collected memory.
type Alloc func(n int) []byte

func (a Alloc) bytes(n int) []byte {
	if a == nil {
		return make([]byte, n)
	}
	return a(n)
}

// Encode returns all shards of a full copy, in the order of their positions.
func Encode(full *record.Record, c record.Code, alloc Alloc) []record.Record {
	return EncodeBlocks(full, c, alloc, func(int, []byte) {})
}

// BlockSize is the number of bytes of each shard that [EncodeBlocks] produces at a time.
const BlockSize = 64 << 10

// EncodeBlocks is like [Encode], and passes each block of each shard's payload to visit, in order. It copies, encodes and
// hashes one block of all shards before the next, so that each byte is read from memory once, and then from the CPU's cache.
func EncodeBlocks(full *record.Record, c record.Code, alloc Alloc, visit func(position int, block []byte)) []record.Record {
	n, enc := int(c.ShardLen(full.StoredSize())), encoder(c)
	payloads, blocks, builders := make([][]byte, c.Shards()), make([][]byte, c.Shards()), make([]record.FormBuilder, c.Shards())
	for i := range payloads {
		payloads[i] = alloc.bytes(n + record.ShardSumSize)[:n+record.ShardSumSize]
		builders[i] = full.BeginForm(ShardAt(c, i), payloads[i])
	}
	visited := 0
	for at := 0; at < n; at += BlockSize {
		end := min(at+BlockSize, n)
		for i := range blocks {
			blocks[i] = payloads[i][at:end]
			if i < int(c.Data) {
				from, to := ShardAt(c, i).Span(full.StoredSize())
				data := full.Payload[from:to]
				clear(blocks[i][copy(blocks[i], data[min(at, len(data)):]):])
			}
		}
		if err := enc.Encode(blocks); err != nil {
			panic(err) // the blocks have equal lengths
		}
		for i := range builders {
			builders[i].Advance(end)
			if len(blocks[i]) == BlockSize { // A shorter block continues with the shard's checksum.
				visit(i, blocks[i])
				visited = end
			}
		}
	}
	shards := make([]record.Record, len(builders))
	for i := range shards {
		shards[i] = builders[i].Finish()
		for block := range slices.Chunk(payloads[i][visited:], BlockSize) {
			visit(i, block)
		}
	}
	return shards
}

// Select returns the shard or stub s, given the result of [Encode].
func Select(shards []record.Record, s record.Shard) record.Record {
	if s.Form.IsStub() {
		return Derive(&shards[0], s)
	}
	return shards[s.Position]
}

// Derive returns one shard of a full copy. If s describes a stub, the record may have any form.
func Derive(full *record.Record, s record.Shard) record.Record {
	if s.Form.IsStub() {
		return full.InForm(s, make([]byte, record.ShardSumSize))
	}
	if s.Position >= s.Code.Data {
		return Encode(full, s.Code, nil)[s.Position]
	}
	payload := make([]byte, s.Length(full.StoredSize()))
	from, to := s.Span(full.StoredSize())
	copy(payload, full.Payload[from:to])
	return full.InForm(s, payload)
}

// ErrUndecodable reports that the shards at hand do not decode to the content that was written.
var ErrUndecodable = &foci.Error{
	Kind: foci.Corrupt, Msg: "the record's shards do not decode to content with the record's hash", Fix: "run foci scrub to find the damaged shards",
}

// maxAttempts limits how many combinations of shards Decode tries. It covers all combinations of codes up to 5+4,
// and is enough to leave out any two wrong shards of a larger code.
const maxAttempts = 128

// Decode returns the payload of a record as one fragment for each data position. The entry must have its encryption label.
// The shards are indexed by position and have no checksums. A missing shard is nil, and a data shard may lack its padding.
// If the content does not match the hash, Decode tries other combinations of the shards, and finally fails with [ErrUndecodable].
//
// Decode never writes to the given shards. The fragments may share memory with them.
func Decode(e record.Entry, meta []byte, c record.Code, shards [][]byte, alloc Alloc) ([][]byte, error) {
	var present uint
	for i, s := range shards {
		if s != nil {
			present |= 1 << i
		}
	}
	e = e.Full()
	d := decoder{enc: encoder(c), code: c, size: e.StoredSize(), alloc: alloc}
	attempts := 0
	for chosen := uint(1); chosen <= present && attempts < maxAttempts; chosen++ { // Data shards are tried first.
		if chosen&^present != 0 || bits.OnesCount(chosen) != int(c.Data) {
			continue
		}
		attempts++
		fragments := d.reconstruct(shards, chosen)
		if fragments != nil && (e.MatchesFragments(meta, fragments) || mutant.On(mutant.DecodedUnverified)) {
			return fragments, nil
		}
	}
	return nil, ErrUndecodable
}

// decoder holds the state that the attempts of one [Decode] share.
type decoder struct {
	enc     reedsolomon.Encoder
	code    record.Code
	size    uint64 // size is the length of the payload.
	alloc   Alloc
	scratch [foci.MaxGroups][]byte // scratch holds the data shards that had to be rebuilt or padded, by position.
}

// reconstruct returns the data shards without their padding, or nil if the library refuses the shards. It uses only the
// shards whose bits are set in chosen.
func (d *decoder) reconstruct(shards [][]byte, chosen uint) [][]byte {
	n := int(d.code.ShardLen(d.size))
	work := make([][]byte, d.code.Shards())
	for i := range work {
		if chosen&(1<<i) != 0 {
			work[i] = shards[i]
		}
	}
	data := work[:d.code.Data]
	for i, shard := range data {
		if len(shard) == n {
			continue
		}
		if d.scratch[i] == nil {
			d.scratch[i] = d.alloc.bytes(n)
		}
		if shard == nil {
			data[i] = d.scratch[i][:0] // The library decodes into the spare capacity.
		} else {
			data[i] = d.scratch[i]
			clear(data[i][copy(data[i], shard):])
		}
	}
	if d.enc.ReconstructData(work) != nil {
		return nil
	}
	for i := range data {
		from, to := ShardAt(d.code, i).Span(d.size)
		data[i] = data[i][:to-from]
	}
	return data
}
