package files

import (
	"bytes"
	"encoding/binary"
	"io"
	"unicode/utf16"

	"github.com/foci-store/foci"
)

// byteOrderMark is U+FEFF in UTF-8.
const byteOrderMark = "\ufeff"

// ReadTextFile reads a text file of at most limit bytes and decodes it with [DecodeText].
func ReadTextFile(fsys FS, name string, limit int64) ([]byte, error) {
	raw, err := ReadFile(fsys, name, limit)
	if err != nil {
		return nil, err
	}
	return DecodeText(raw)
}

// ReadText reads at most limit bytes and decodes them with [DecodeText].
func ReadText(r io.Reader, limit int64) ([]byte, error) {
	raw, err := Read(r, limit)
	if err != nil {
		return nil, err
	}
	return DecodeText(raw)
}

// DecodeText converts a file, as an editor or a shell saved it, to UTF-8 with LF line ends.
// Use it for every file that people may edit, but never for object content.
//
// DecodeText decodes UTF-16 that begins with a byte order mark. It removes the mark from the
// start of every line, because concatenated files have one mark each. Other bytes stay as they
// are, even if they are not valid UTF-8, so a comment may be in any 8-bit encoding.
//
// DecodeText fails with Invalid for UTF-32, for UTF-16 without a mark and for truncated UTF-16.
func DecodeText(raw []byte) ([]byte, error) {
	text, err := toUTF8(raw)
	if err != nil {
		return nil, err
	}
	if !bytes.Contains(text, []byte("\n")) {
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	out := make([]byte, 0, len(text))
	for line := range bytes.Lines(text) {
		line, ended := bytes.CutSuffix(bytes.TrimLeft(line, byteOrderMark), []byte("\n"))
		out = append(out, bytes.TrimRight(line, "\r")...)
		if ended {
			out = append(out, '\n')
		}
	}
	return out, nil
}

func toUTF8(raw []byte) ([]byte, error) {
	begins := func(mark string) bool { return bytes.HasPrefix(raw, []byte(mark)) }
	switch {
	case begins("\xff\xfe\x00\x00"), begins("\x00\x00\xfe\xff"):
		return nil, wrongEncoding("UTF-32")
	case begins("\xff\xfe"):
		return fromUTF16(raw, binary.LittleEndian)
	case begins("\xfe\xff"):
		return fromUTF16(raw, binary.BigEndian)
	case beginsWithWideASCII(raw):
		return nil, wrongEncoding("UTF-16 without a byte order mark")
	}
	return raw, nil
}

// beginsWithWideASCII reports whether every second byte of the first four is zero.
func beginsWithWideASCII(raw []byte) bool {
	if len(raw) < 4 {
		return false
	}
	zero := func(i int) bool { return raw[i] == 0 }
	return zero(0) != zero(1) && zero(0) == zero(2) && zero(1) == zero(3)
}

func fromUTF16(raw []byte, order binary.ByteOrder) ([]byte, error) {
	if len(raw)%2 != 0 {
		return nil, wrongEncoding("UTF-16 that is truncated or mixed with another encoding")
	}
	units := make([]uint16, len(raw)/2)
	for i := range units {
		units[i] = order.Uint16(raw[2*i:])
	}
	text := []byte(string(utf16.Decode(units)))
	// A shell that appends "a\n" in UTF-8 produces the unit U+0A61. Refuse such a file, because the
	// appended line could silently become part of a comment.
	if last := len(raw) - 1; raw[last] == '\n' && raw[last-1] != 0 {
		return nil, wrongEncoding("UTF-16 with a line appended in another encoding")
	}
	return text, nil
}

func wrongEncoding(name string) error {
	return &foci.Error{Kind: foci.Invalid, Msg: "the text is " + name, Fix: "save the file as UTF-8"}
}
