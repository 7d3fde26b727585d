package erasure

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

var codes = []record.Code{{Data: 2, Parity: 1}, {Data: 3, Parity: 2}, {Data: 4, Parity: 2}, {Data: 4, Parity: 3}}

func chunkOf(payload []byte) *record.Record {
	place := record.ChunkMeta{Upload: foci.UploadID{1}}
	r := &record.Record{
		Entry: record.Entry{Op: record.OpChunk, Version: foci.Version{Time: 1, Nonce: 1}, Size: uint64(len(payload))},
		ID:    foci.ChunkID("bucket", place.Upload, 0), Name: foci.Name{Bucket: "bucket", Key: "key"}, Meta: place.Append(nil), Payload: payload,
	}
	r.Seal()
	return r
}

func randomChunk(size int) *record.Record {
	payload := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(payload) // never fails
	return chunkOf(payload)
}

// subset returns the data of the shards whose bits are set in chosen.
func subset(shards []record.Record, chosen uint) [][]byte {
	data := make([][]byte, len(shards))
	for i := range shards {
		if chosen&(1<<i) != 0 {
			data[i] = slices.Clone(shards[i].ShardData())
		}
	}
	return data
}

// dirty supplies memory that is not zeroed, as a pool does.
func dirty(n int) []byte { return bytes.Repeat([]byte{0xff}, n) }

func TestDecodeCopiesOnlyMissingAndUnpaddedShards(t *testing.T) {
	full, c := randomChunk(4099), record.Code{Data: 4, Parity: 2}
	shards := subset(Encode(full, c, nil), 0b011101)
	n := len(shards[3])
	shards[3][n-1] = 0xee // This byte follows the shard in its buffer, in place of the padding.
	shards[3] = shards[3][:n-1]
	allocated := 0
	fragments, err := Decode(full.Entry, full.Meta, c, shards, func(n int) []byte {
		allocated += n
		return dirty(n)
	})
	if err != nil || !bytes.Equal(bytes.Join(fragments, nil), full.Payload) {
		t.Fatalf("the content is wrong, with the error %v", err)
	}
	if allocated != 2*n || &fragments[0][0] != &shards[0][0] || &fragments[2][0] != &shards[2][0] {
		t.Errorf("Decode has allocated %d bytes, want %d, or has copied a complete data shard", allocated, 2*n)
	}
	if shards[3][:n][n-1] != 0xee {
		t.Error("Decode has written to the buffer of a shard")
	}
}

func TestEverySubsetOfEnoughShardsDecodes(t *testing.T) {
	for _, c := range codes {
		for _, size := range []int{1, 5, 4097, 12_000} {
			full := randomChunk(size)
			shards := Encode(full, c, dirty)
			for chosen := range uint(1) << c.Shards() {
				fragments, err := Decode(shards[0].Entry, full.Meta, c, subset(shards, chosen), dirty)
				got := bytes.Join(fragments, nil)
				if enough := bits.OnesCount(chosen) >= int(c.Data); enough && !bytes.Equal(got, full.Payload) || !enough && !errors.Is(err, ErrUndecodable) {
					t.Fatalf("%v, %d bytes, shards %b: got %d bytes and the error %v", c, size, chosen, len(got), err)
				}
			}
		}
	}
}

func TestDeriveEqualsEncode(t *testing.T) {
	full := randomChunk(4099)
	for _, c := range codes {
		for i, want := range Encode(full, c, nil) {
			got := Derive(full, ShardAt(c, i))
			if err := got.Check(); err != nil || got.Entry != want.Entry || !bytes.Equal(got.Payload, want.Payload) || got.Full() != full.Entry {
				t.Errorf("%v: shard %d differs or is invalid: %v", c, i, err)
			}
		}
	}
}

func TestDecodeLeavesOutWrongShards(t *testing.T) {
	full := randomChunk(4200)
	for _, c := range codes {
		shards := Encode(full, c, nil)
		for wrong := range uint(1) << c.Shards() {
			data := subset(shards, 1<<c.Shards()-1)
			for i := range data {
				data[i][i] ^= byte(wrong >> i & 1)
			}
			fragments, err := Decode(full.Entry, full.Meta, c, data, dirty)
			got := bytes.Join(fragments, nil)
			if enough := bits.OnesCount(wrong) <= int(c.Parity); enough && !bytes.Equal(got, full.Payload) || !enough && !errors.Is(err, ErrUndecodable) {
				t.Fatalf("%v, wrong shards %b: got %d bytes and the error %v", c, wrong, len(got), err)
			}
		}
	}
}

// TestShardBytesArePinned guards the storage format. Each shard ends with its checksum.
func TestShardBytesArePinned(t *testing.T) {
	want := map[string][]string{
		"2+1": {
			"65726173757265 72e627f590d31f77be9676afd743fd47", "20636f64656400 c5e6c9f5f623f08584f605f41d190d06", "57189b6097eebc 10713728815a27c682e2504c795aa59a",
		},
		"3+2": {
			"6572617375 b3dabd64a8b6951dd2cfefa6b931e44a", "726520636f edd4580ff8d1912f47c9cac6353d2252", "6465640000 cd504be6480d2153c1eec74092d9dea5",
			"7ef7a06561 515c6fe8179476ef8b5f88d26fcd2155", "a1e7e3cab2 69a6cdf2592308e7b5f06847cb516913",
		},
		"4+2": {
			"65726173 0faf8320e63e7ea2298053e760da6dca", "75726520 40d7dfd283449522f1eea3bbb21437ad", "636f6465 09c2404cf8ed326f7fced87fe3af9070",
			"64000000 655108729eec464c57f65a5f4df06f2e", "25145013 b035986cbcbcfdeb7acd188326e342bf", "f94fbfa2 3756f6d7b5f43f9d019cb5f28103a835",
		},
		"4+3": {
			"65726173 294b65f507dd3c73ac67fb4079334632", "75726520 60a7633b58241821373bba11ed39d58d", "636f6465 4dafd7abce0f3c3920321279613c8d0b",
			"64000000 6fda2ab1ec60c21d8f00f52889aed9db", "25145013 0d7520fc363beb894a78ccb6d3f16dbf", "f94fbfa2 69c751364da0556314f9ffec11ba6bc9",
			"7bbc64ed afc61ac2ace3632f88452d1f1cbdc6f0",
		},
	}
	for _, c := range codes {
		var got []string
		for _, s := range Encode(chunkOf([]byte("erasure coded")), c, nil) {
			got = append(got, hex.EncodeToString(s.ShardData())+" "+hex.EncodeToString(s.Payload[len(s.ShardData()):]))
		}
		if !slices.Equal(got, want[c.String()]) {
			t.Errorf("the shards have changed:\n%q: %#v,", c, got)
		}
	}
}

// TestParityIsCauchy computes the parity shards without the library: row r and column c of the matrix hold 1/(r xor c) in
// GF(2^8) with the polynomial 0x11d. The shards are long enough for the library's vector instructions.
func TestParityIsCauchy(t *testing.T) {
	multiply := func(a, b byte) (p byte) {
		for ; b != 0; a, b = a<<1^a>>7*0x1d, b>>1 {
			p ^= b & 1 * a
		}
		return p
	}
	for _, c := range codes {
		shards := Encode(randomChunk(5003), c, nil)
		for row := c.Data; int(row) < c.Shards(); row++ {
			want := make([]byte, len(shards[row].ShardData()))
			for column := range c.Data {
				inverse := byte(1)
				for multiply(inverse, row^column) != 1 {
					inverse++
				}
				for i, b := range shards[column].ShardData() {
					want[i] ^= multiply(b, inverse)
				}
			}
			if !bytes.Equal(shards[row].ShardData(), want) {
				t.Errorf("%v: shard %d is not the product with the Cauchy matrix", c, row)
			}
		}
	}
}

func TestEncodeBlocksVisitsEveryPayload(t *testing.T) {
	code := record.Code{Data: 2, Parity: 2}
	for _, shardLength := range []int{1, BlockSize - record.ShardSumSize, BlockSize - 1, BlockSize, BlockSize + 1, 3*BlockSize - 7} {
		full := record.Record{Payload: make([]byte, 2*shardLength-1)}
		full.Op, full.Size = record.OpChunk, uint64(len(full.Payload))
		for i := range full.Payload {
			full.Payload[i] = byte(i % 251)
		}
		full.Seal()
		visited := make([][][]byte, code.Shards())
		dirty := func(n int) []byte { return bytes.Repeat([]byte{0xff}, n) }
		shards := EncodeBlocks(&full, code, dirty, func(i int, block []byte) { visited[i] = append(visited[i], bytes.Clone(block)) })
		for i, s := range shards {
			if !slices.EqualFunc(visited[i], slices.Collect(slices.Chunk(s.Payload, BlockSize)), bytes.Equal) || !s.Matches(s.Meta, s.Payload) {
				t.Errorf("shard %d of %d bytes differs from its blocks or its checksum", i, shardLength)
			}
		}
		parity := [][]byte{nil, nil, shards[2].ShardData(), shards[3].ShardData()}
		if got, err := Decode(full.Entry, nil, code, parity, nil); err != nil || !bytes.Equal(slices.Concat(got...), full.Payload) {
			t.Errorf("the parity of shards of %d bytes does not decode: %v", shardLength, err)
		}
	}
}
