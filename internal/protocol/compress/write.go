package compress

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"sync"
)

// MinSize is the length of the shortest content that writers compress.
const MinSize = 4 << 10

const (
	// sampleStride is the distance between two samples of long content, in blocks. The samples decide whether the
	// content is worth compressing.
	sampleStride = 8
	// maxWorkers limits the goroutines that compress one record, and blocksPerWorker is the minimum number of blocks for each goroutine.
	maxWorkers      = 4
	blocksPerWorker = 8
)

// Payload returns the compressed payload for content of at most foci.MaxPayload bytes, or nil if the content is too
// short or compression saves too little. The scratch buffer must be as long as the content. The result shares
// no memory with either argument.
func Payload(content, scratch []byte) []byte {
	if len(content) < MinSize || !looksCompressible(content, scratch) {
		return nil
	}
	stored := encodeBlocks(content, scratch)
	length := int(TableLength(uint32(len(content))))
	for _, b := range stored {
		length += len(b)
	}
	if length > MaxWorthwhile(len(content)) {
		return nil
	}
	payload := binary.LittleEndian.AppendUint32(append(make([]byte, 0, length), format), uint32(len(content)))
	for i, b := range stored {
		payload = binary.LittleEndian.AppendUint32(payload, uint32(len(b)))
		payload = binary.LittleEndian.AppendUint64(payload, checksum(i, blockOf(content, i)))
	}
	for _, b := range stored {
		payload = append(payload, b...)
	}
	return payload
}

// looksCompressible compresses a sample of long content, so that media and ciphertext cost little CPU time.
func looksCompressible(content, scratch []byte) bool {
	count := blockCount(uint32(len(content)))
	if count <= sampleStride {
		return true
	}
	for i := sampleStride / 2; i < count; i += sampleStride {
		block := blockOf(content, i)
		if len(Encode(scratch, block)) <= MaxWorthwhile(len(block)) {
			return true
		}
	}
	return false
}

// encodeBlocks returns the stored form of each block. The results refer to content or scratch.
func encodeBlocks(content, scratch []byte) [][]byte {
	stored := make([][]byte, blockCount(uint32(len(content))))
	workers := max(1, min(maxWorkers, runtime.GOMAXPROCS(0), len(stored)/blocksPerWorker))
	work := func(first int) {
		for i := first; i < len(stored); i += workers {
			stored[i] = encodeBlock(blockOf(content, i), blockOf(scratch, i))
		}
	}
	var others sync.WaitGroup
	for first := 1; first < workers; first++ {
		others.Go(func() { work(first) })
	}
	work(0)
	others.Wait()
	return stored
}

// encodeBlock returns the stored form of one block. It decodes the compressed block again, because a fault in the
// encoder would otherwise be noticed only after the writer has discarded its content.
func encodeBlock(block, scratch []byte) []byte {
	frame := Encode(scratch, block)
	if len(frame) > MaxWorthwhile(len(block)) || len(frame) >= len(block) {
		return block
	}
	decoded := blockBuffers.Get().(*blockBuffer)
	defer blockBuffers.Put(decoded)
	n, err := Decode(decoded[:], frame)
	if err != nil || !bytes.Equal(decoded[:n], block) {
		return block
	}
	return frame
}

// blockOf returns block i of b.
func blockOf(b []byte, i int) []byte { return b[i*Block : min((i+1)*Block, len(b))] }
