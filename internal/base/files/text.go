package files

import (
	"bytes"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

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

// TrimByteOrderMark returns UTF-8 text without its leading byte order mark. Use it instead of [DecodeText] if all other bytes
// must stay as they are, as in the body of a request. The result is a suffix of raw, so a parser can report positions in raw.
// Text in another encoding is returned unchanged, and the parser refuses it.
func TrimByteOrderMark(raw []byte) []byte { return bytes.TrimPrefix(raw, []byte(byteOrderMark)) }

func toUTF8(raw []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), raw)
	isUTF16, last := bytes.HasPrefix(raw, []byte("\xff\xfe")) || bytes.HasPrefix(raw, []byte("\xfe\xff")), len(raw)-1
	switch {
	case err != nil:
		return nil, err
	case bytes.IndexByte(text[:min(len(text), 2)], 0) >= 0:
		return nil, wrongEncoding("UTF-32, or UTF-16 without a byte order mark")
	case isUTF16 && (len(raw)%2 != 0 || raw[last] == '\n' && raw[last-1] != 0):
		// If a shell appends "a\n" in UTF-8, the two bytes decode as the one character U+0A61. The appended line could
		// then silently become part of a comment.
		return nil, wrongEncoding("UTF-16 that is truncated, or has a line appended in another encoding")
	}
	return text, nil
}

func wrongEncoding(name string) error {
	return &foci.Error{Kind: foci.Invalid, Msg: "the text is " + name, Fix: "save the file as UTF-8"}
}
