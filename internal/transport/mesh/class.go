package mesh

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/frame"
)

// ClassConfig configures the channels of one class.
type ClassConfig struct {
	// Tables ranks the route tables. The class uses the first listed table that the peer also has and that is healthy,
	// and falls back to the unlisted tables. The bulk and recovery classes spread requests over equally good tables by
	// measured throughput. If the list is empty, the class uses the tables in the peer's order.
	Tables foci.Tables

	// DSCP is the DSCP value, from 0 to 63, for the packets of the class. Packets are marked in both
	// directions if both sides have the same setting. 0 means unmarked.
	DSCP uint8

	// Compress selects the compression of bodies over 4 KiB. It applies only if the
	// body compresses well and the peer supports the algorithm. It is off by
	// default, because on a fast network it costs more time than it saves.
	Compress Compression

	// QueueBytes limits the bytes of this class's requests that are in flight to,
	// or queued for, one peer. Above the limit the caller gets Busy. Zero means
	// Limits.LinkBytes.
	QueueBytes int64
}

// MaxDSCP is the highest value of ClassConfig.DSCP: six bits.
const MaxDSCP = 63

func (c *ClassConfig) check(class foci.Class) error {
	switch {
	case c.DSCP > MaxDSCP:
		return foci.Errorf(foci.Invalid, "dscp %d of class %v: want 0 to %d", c.DSCP, class, MaxDSCP)
	case c.Compress >= numCompressions:
		return foci.Errorf(foci.Invalid, "compression %d of class %v is unknown", c.Compress, class)
	case c.QueueBytes < 0:
		return foci.Errorf(foci.Invalid, "queue of %d bytes of class %v: want 0 or more", c.QueueBytes, class)
	}
	return c.Tables.Check()
}

// Compression is how the bodies of a class are compressed.
type Compression uint8

// The compression algorithms.
const (
	NotCompressed Compression = iota
	Zstd                      // compresses better than LZ4
	LZ4                       // faster than Zstd
	numCompressions
)

var compressions = [numCompressions]string{"off", "zstd", "lz4"}

// String returns the name used in configuration files.
func (c Compression) String() string {
	if c >= numCompressions {
		return "unknown"
	}
	return compressions[c]
}

// ParseCompression parses the output of String. The empty string means no compression.
func ParseCompression(s string) (Compression, error) {
	for c, name := range compressions {
		if s == name || s == "" {
			return Compression(c), nil
		}
	}
	return 0, foci.Errorf(foci.Invalid, "compress %q: want off, zstd or lz4", foci.Clip(s))
}

// packing returns the algorithm's bit in the wire format.
func (c Compression) packing() frame.Packing {
	return [numCompressions]frame.Packing{Zstd: frame.Zstd, LZ4: frame.LZ4}[c]
}

// LinkMode selects how the loss of one channel affects the other channels of
// its link.
type LinkMode uint8

const (
	// Independent leaves the other channels open. Requests in flight on the lost
	// channel move to another channel.
	Independent LinkMode = iota
	// Linked closes the other channels too, and fails all their requests.
	Linked
	numLinkModes
)

var linkModes = [numLinkModes]string{"independent", "linked"}

// String returns the name used in configuration files.
func (m LinkMode) String() string {
	if m >= numLinkModes {
		return "unknown"
	}
	return linkModes[m]
}

// ParseLinkMode parses the output of String. The empty string means Independent.
func ParseLinkMode(s string) (LinkMode, error) {
	for m, name := range linkModes {
		if s == name || s == "" {
			return LinkMode(m), nil
		}
	}
	return 0, foci.Errorf(foci.Invalid, "links %q: want independent or linked", foci.Clip(s))
}
