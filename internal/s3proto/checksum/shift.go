package checksum

// shift returns the CRC that results from appending zero bytes to some content. The size argument is the number of zero
// bytes, and the sum argument is the content's CRC. It ignores the initial and final inversions, which cancel out when
// the CRC of the following bytes is added. Appending one zero bit is a linear function of the CRC, so shift computes
// the needed power of that function by repeated squaring.
func shift(sum, poly uint64, bits int, size int64) uint64 {
	var step matrix // one zero bit
	step[0] = poly
	for i := 1; i < bits; i++ {
		step[i] = 1 << (i - 1)
	}
	for range 3 {
		step = step.square(bits) // one zero byte
	}
	for ; size > 0; size >>= 1 {
		if size&1 != 0 {
			sum = step.times(sum)
		}
		step = step.square(bits)
	}
	return sum
}

// matrix is a linear function of the bits of a CRC: entry i is the function's result for an input in
// which only bit i is set.
type matrix [64]uint64

func (m *matrix) times(v uint64) (out uint64) {
	for i := 0; v != 0; i, v = i+1, v>>1 {
		if v&1 != 0 {
			out ^= m[i]
		}
	}
	return out
}

func (m *matrix) square(bits int) (out matrix) {
	for i := range bits {
		out[i] = m.times(m[i])
	}
	return out
}
