package beacon

import (
	"crypto/hmac"
	"crypto/sha256"
	"hash"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A packet consists of a magic string, a wire.Beacon, and an HMAC over both.
const (
	magic   = "FOCB\x01" // the magic string, ending in the format version
	macSize = sha256.Size
)

// KeyLabel is the label for deriving the beacon key from the cluster key.
const KeyLabel = "foci beacon 1"

// seal encodes a beacon and its MAC as a packet of at most wire.MaxBeacon bytes.
func seal(key *[32]byte, b *wire.Beacon) []byte {
	b.Fit(wire.MaxBeacon - len(magic) - macSize)
	p := b.Append([]byte(magic))
	return append(p, computeMAC(newMAC(key), p)...)
}

// open verifies a packet's MAC and only then decodes the packet.
func open(mac hash.Hash, p []byte) (*wire.Beacon, error) {
	if len(p) < len(magic)+macSize || len(p) > wire.MaxBeacon || string(p[:len(magic)]) != magic {
		return nil, foci.Errorf(foci.Protocol, "a packet of %d bytes is not a beacon", len(p))
	}
	message, sum := p[:len(p)-macSize], p[len(p)-macSize:]
	if !hmac.Equal(sum, computeMAC(mac, message)) {
		return nil, foci.Errorf(foci.Denied, "the beacon was not authenticated with this cluster's key")
	}
	b := new(wire.Beacon)
	return b, codec.Unmarshal(message[len(magic):], b)
}

// openAny is like open, but accepts a packet that matches any of the MACs.
func openAny(macs []hash.Hash, p []byte) (b *wire.Beacon, err error) {
	for _, mac := range macs {
		if b, err = open(mac, p); foci.KindOf(err) != foci.Denied {
			return b, err
		}
	}
	return b, err
}

func newMAC(key *[32]byte) hash.Hash { return hmac.New(sha256.New, key[:]) }

func computeMAC(mac hash.Hash, message []byte) []byte {
	mac.Reset()
	mac.Write(message) // never fails
	return mac.Sum(nil)
}
