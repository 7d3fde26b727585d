package frame

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Frame format. Everything that travels on a channel (one TCP
// connection) is a frame: a header of HeaderSize bytes and Size bytes after it.
//
//	offset size field   meaning
//	     0    4 magic   "FOC1"
//	     4    1 type    Type
//	     5    1 flags   FlagError on replies, a Packing of compressed contents, else 0
//	     6    2 method  of a request, else 0
//	     8    4 stream  the request that the frame belongs to; 0: the channel itself
//	    12    4 header  request, reply: bytes of the message's header, else 0
//	    16    4 body    request, reply: bytes of the message's body; credit: bytes granted;
//	                    compressed data: uncompressed length
//	    20    4 size    bytes that follow in this frame
//	    24    4 sum     CRC32C of those bytes
//	    28    4 check   CRC32C of bytes 0 to 27
//
// All numbers are little-endian. A message consists of its own header followed by its body. The first frame
// (request or reply) gives both lengths and carries any number of the leading bytes. Data frames carry
// the rest in order. A message that fits in its first frame needs no credit. Every byte of a longer
// message consumes credit of both its stream and its channel.
//
// A frame header with a wrong checksum closes the channel, because its lengths cannot be
// trusted; contents with a wrong checksum fail only their own message.
//
// The contents of a data frame, or of a message that fits in its first frame, may
// be compressed. The checksum covers the compressed bytes, but credit counts uncompressed bytes.
const (
	HeaderSize  = 32
	MaxFrame    = 80 << 10 // maximum payload: 64 KiB of body plus the message's header
	MaxFragment = 64 << 10 // payload of the data frames that this process sends
	MaxHello    = 4 << 10  // maximum payload of hello, welcome and refuse, which precede authentication
	MaxPing     = 16       // maximum payload of a ping
	PongClock   = 8        // bytes of the clock at the end of a pong
	MaxGrant    = 1 << 30  // maximum credit in one frame, and maximum outstanding credit

	MaxStreams = 1 << 16   // maximum streams per channel; slots are below this value
	MinWindow  = 64 << 10  // minimum initial credit of a stream
	MaxWindow  = 16 << 20  // maximum initial credit of a stream
	WindowsPer = 4         // a channel's credit is this multiple of a stream's window
	DefWindow  = 256 << 10 // initial credit of a stream unless configured
)

// Type identifies the kind of a frame.
type Type uint8

// These are the frame types. The dialling side sends hello, request and cancel frames. The listening side sends
// welcome, refuse, reply and goaway frames. Both sides send the remaining types.
const (
	Hello   Type = 1  // first frame of a channel; carries a Hello
	Welcome Type = 2  // accepts the channel; carries a Welcome
	Refuse  Type = 3  // rejects the channel; carries an Error
	Request Type = 4  // begins a request
	Reply   Type = 5  // begins the single reply to a request
	Data    Type = 6  // continues a message
	Credit  Type = 7  // grants credit for Header.Body more bytes
	Cancel  Type = 8  // cancels a request; the peer must still reply, to end the stream
	Abort   Type = 9  // ends an incomplete message; carries an Error
	Ping    Type = 10 // liveness check with up to 16 bytes to echo
	Pong    Type = 11 // the echoed bytes and the responder's clock
	GoAway  Type = 12 // asks the dialling side to send no new requests

	// Types 13 and 14 are unused.
)

// FlagError marks a reply whose header is a [wire.Error].
const FlagError = 1

const magic = 0x31434f46 // "FOC1"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Header is the header of a frame.
type Header struct {
	Type      Type
	Flags     uint8
	Method    wire.Method
	Stream    uint32
	HeaderLen uint32
	Body      uint32
	Size      uint32
	Sum       uint32
}

// Whole reports whether a message is complete in its first frame. A compressed
// first frame is always complete.
func (h *Header) Whole() bool { return h.Size == h.HeaderLen+h.Body || h.Packing() != 0 }

// Checksum extends the CRC32C sum with b. Pass 0 to start a new checksum.
func Checksum(sum uint32, b []byte) uint32 { return crc32.Update(sum, castagnoli, b) }

// AppendHeader adds the encoded header to b.
func AppendHeader(b []byte, h *Header) []byte {
	at := len(b)
	b = appendU32(b, magic)
	b = append(b, byte(h.Type), h.Flags)
	b = binary.LittleEndian.AppendUint16(b, uint16(h.Method))
	b = appendU32(appendU32(appendU32(b, h.Stream), h.HeaderLen), h.Body)
	b = appendU32(appendU32(b, h.Size), h.Sum)
	return appendU32(b, Checksum(0, b[at:]))
}

func appendU32(b []byte, v uint32) []byte { return binary.LittleEndian.AppendUint32(b, v) }

// Append appends a complete frame to b: the header, with Size and Sum filled in, and then the payload.
// The payload is the message's header followed by its body, and both may be empty.
func Append(b []byte, h *Header, header, body []byte) []byte {
	h.Size = uint32(len(header) + len(body))
	h.Sum = Checksum(Checksum(0, header), body)
	return append(append(AppendHeader(b, h), header...), body...)
}

// ParseHeader decodes a header from the first HeaderSize bytes of b. It fails with Protocol if the
// bytes are not a valid header or the header exceeds a limit.
func ParseHeader(b []byte, h *Header) error {
	if len(b) < HeaderSize {
		return foci.Errorf(foci.Protocol, "the frame header has %d bytes, want %d", len(b), HeaderSize)
	}
	b = b[:HeaderSize]
	if binary.LittleEndian.Uint32(b) != magic {
		return foci.Errorf(foci.Protocol, "not a frame: it begins with %q, want \"FOC1\"", b[:4])
	}
	if binary.LittleEndian.Uint32(b[28:]) != Checksum(0, b[:28]) {
		return foci.Errorf(foci.Protocol, "frame header damaged: its checksum does not match")
	}
	*h = Header{
		Type:      Type(b[4]),
		Flags:     b[5],
		Method:    wire.Method(binary.LittleEndian.Uint16(b[6:])),
		Stream:    binary.LittleEndian.Uint32(b[8:]),
		HeaderLen: binary.LittleEndian.Uint32(b[12:]),
		Body:      binary.LittleEndian.Uint32(b[16:]),
		Size:      binary.LittleEndian.Uint32(b[20:]),
		Sum:       binary.LittleEndian.Uint32(b[24:]),
	}
	if what := h.violation(); what != "" {
		return foci.Errorf(foci.Protocol, "frame of type %d on stream %d: %s (header %d, body %d, size %d)",
			h.Type, h.Stream, what, h.HeaderLen, h.Body, h.Size)
	}
	return nil
}

// violation describes the rule that the header violates, or returns "".
func (h *Header) violation() string {
	if h.Size > MaxFrame {
		return "exceeds the maximum frame size"
	}
	switch h.Type {
	case Request, Reply:
		return h.messageViolation()
	case Hello, Welcome, Refuse, Ping, Pong, GoAway:
		if h.Stream != 0 {
			return "has a stream ID, which its type does not allow"
		}
	case Data, Cancel, Abort:
		if h.Stream == 0 {
			return "has no stream ID"
		}
	case Credit:
		if h.Body == 0 || h.Body > MaxGrant {
			return "credit is zero or too large"
		}
	default:
		return "unknown frame type"
	}
	return h.otherViolation()
}

func (h *Header) messageViolation() string {
	switch {
	case h.Stream == 0:
		return "has no stream ID"
	case h.HeaderLen > wire.MaxHeader:
		return "header exceeds the size limit"
	case h.Body > wire.MaxBody:
		return "body exceeds the size limit"
	case h.Size > h.HeaderLen+h.Body:
		return "is larger than its message"
	case h.Type == Reply && h.Method != 0:
		return "sets fields that are invalid in a reply"
	case h.Packing() != 0:
		return h.packingViolation()
	case h.Flags&FlagError != 0 && !h.Whole():
		return "an error reply must fit in one frame"
	case h.Type == Reply && h.Flags > FlagError:
		return "sets fields that are invalid in a reply"
	case h.Type == Request && h.Flags != 0:
		return "sets flags that are invalid in a request"
	}
	return ""
}

func (h *Header) otherViolation() string {
	limit := uint32(0)
	if h.Type == Data && h.Packing() != 0 {
		if h.Method != 0 || h.HeaderLen != 0 {
			return "sets fields that are invalid for its type"
		}
		return h.packingViolation()
	}
	switch h.Type {
	case Hello, Welcome, Refuse:
		limit = MaxHello
	case Abort, GoAway:
		limit = 2 * wire.MaxErrorText
	case Ping:
		limit = MaxPing
	case Pong:
		limit = MaxPing + PongClock
	case Data:
		if limit = MaxFrame; h.Size == 0 {
			return "has an empty payload"
		}
	}
	switch {
	case h.Size > limit:
		return "exceeds the size limit of its type"
	case h.Flags != 0 || h.Method != 0 || h.HeaderLen != 0 || h.Body != 0 && h.Type != Credit:
		return "sets fields that are invalid for its type"
	}
	return ""
}
