package bubble

import "github.com/foci-store/foci/internal/protocol/compress"

// The process has one zstd encoder and one decoder, which create channels at their first use. A channel that is created in
// a bubble crashes the process when another bubble uses it, so the first use must precede all tests.
func init() {
	if _, err := compress.Decode(make([]byte, 1), compress.Encode(nil, []byte{0})); err != nil {
		panic(err)
	}
}
