package ssec

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// memory is a Source that counts the bytes that were requested.
type memory struct {
	b         []byte
	requested int64
}

func (m *memory) Range(off, length int64) io.ReadCloser {
	m.requested += length
	return io.NopCloser(io.NewSectionReader(bytes.NewReader(m.b), off, length))
}

func random(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(b) // never fails
	return b
}

var testKey = &ObjectKey{secret{1}}

func encrypt(part int, plain []byte) []byte {
	r, _ := testKey.Encrypt(part, bytes.NewReader(plain), int64(len(plain)))
	return must(io.ReadAll(r))
}

// decrypt returns the bytes that a reader of the complete object gets, even after an error.
func decrypt(stored []byte, layout Layout) ([]byte, error) {
	o, err := testKey.Decrypt(&Envelope{Stored: int64(len(stored)), Layout: layout.Encode()}, &memory{b: stored}, int64(len(stored)))
	if err != nil {
		return nil, err
	}
	r, err := o.Range(0, o.Size())
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func TestSizes(t *testing.T) {
	for _, size := range []int{0, 1, blockSize - 1, blockSize, blockSize + 1, 3 * blockSize} {
		for _, announced := range []int64{int64(size), -1} {
			plain := random(size)
			r, _ := testKey.Encrypt(0, iotest.DataErrReader(bytes.NewReader(plain)), announced)
			stored := must(io.ReadAll(r))
			if n := int64(len(stored)); n != StoredSize(int64(size)) || PlainSize(n) != int64(size) {
				t.Errorf("%d bytes are stored as %d", size, n)
			}
			if got, err := decrypt(stored, nil); err != nil || !bytes.Equal(got, plain) {
				t.Errorf("size %d, announced as %d: got %d bytes, %v", size, announced, len(got), err)
			}
		}
	}
}

func TestBrokenSourceYieldsNoLastBlock(t *testing.T) {
	short, _ := testKey.Encrypt(0, strings.NewReader("abc"), 4)
	broken, _ := testKey.Encrypt(0, io.MultiReader(strings.NewReader("abc"), iotest.ErrReader(io.ErrUnexpectedEOF)), -1)
	for _, r := range []io.Reader{short, broken} {
		if b, err := io.ReadAll(r); len(b) > 0 || !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("got %d bytes and %v, want only an error", len(b), err)
		}
	}
}

func TestRangesReadOnlyTheirBlocks(t *testing.T) {
	sizes := rapid.SampledFrom([]int{0, 1, 100, blockSize - 1, blockSize, blockSize + 1, 2 * blockSize})
	rapid.Check(t, func(t *rapid.T) {
		var plain, stored []byte
		var layout Layout
		number := 0
		for _, size := range rapid.SliceOfN(sizes, 1, 5).Draw(t, "sizes") {
			number += rapid.IntRange(1, 2).Draw(t, "step")
			part := random(size)
			plain, stored, layout = append(plain, part...), append(stored, encrypt(number, part)...), layout.Add(number, int64(size))
		}
		e := &Envelope{Layout: layout.Encode()}
		if rapid.Bool().Draw(t, "trailer") {
			stored, e = append(stored, e.Layout...), &Envelope{Trailer: int64(len(e.Layout))}
		}
		e.Stored = int64(len(stored))
		from := &memory{b: stored}
		o := must(testKey.Decrypt(e, from, e.Stored))
		off := rapid.IntRange(0, len(plain)).Draw(t, "offset")
		length := rapid.IntRange(0, len(plain)-off).Draw(t, "length")
		var got bytes.Buffer
		if _, err := io.Copy(&got, must(o.Range(int64(off), int64(length)))); err != nil || !bytes.Equal(got.Bytes(), plain[off:off+length]) {
			t.Fatalf("got %d bytes, %v", got.Len(), err)
		}
		if from.requested > int64(length+2*blockSize+12*overhead)+e.Trailer {
			t.Fatalf("%d stored bytes were read for a range of %d", from.requested, length)
		}
	})
}

func TestModificationsAreDetected(t *testing.T) {
	const full = blockSize + overhead
	plain := random(3 * blockSize)
	one, again := encrypt(0, plain), encrypt(0, plain)
	first, second := encrypt(1, plain[:100]), encrypt(2, plain[100:200])
	two := Layout(nil).Add(1, 100).Add(2, 100)
	flipped := func(at int) []byte { b := slices.Clone(one); b[at] ^= 1; return b }
	for name, c := range map[string]struct {
		stored []byte
		layout Layout
	}{
		"salt of the first block":  {flipped(0), nil},
		"salt of a later block":    {flipped(full), nil},
		"content":                  {flipped(full + 100), nil},
		"last block removed":       {one[:2*full], nil},
		"last byte removed":        {one[:len(one)-1], nil},
		"cut to an empty object":   {one[:overhead], nil},
		"everything removed":       {nil, nil},
		"block appended":           {slices.Concat(one, one[2*full:]), nil},
		"blocks swapped":           {slices.Concat(one[full:2*full], one[:full], one[2*full:]), nil},
		"block of another attempt": {slices.Concat(one[:full], again[full:]), nil},
		"parts swapped":            {slices.Concat(second, first), two},
		"part repeated":            {slices.Concat(first, first), two},
		"part removed":             {first, two},
		"part as an object":        {first, nil},
	} {
		got, err := decrypt(c.stored, c.layout)
		if foci.KindOf(err) != foci.Corrupt || !bytes.HasPrefix(plain, got) {
			t.Errorf("%s: got %d bytes and %v, want Corrupt after only correct bytes", name, len(got), err)
		}
	}
}

func TestRepeatedPartUsesAnotherKeystream(t *testing.T) {
	zeros := make([]byte, 2*blockSize)
	a, b := encrypt(1, zeros), encrypt(1, zeros)
	sample := a[saltSize : saltSize+16]
	if bytes.Contains(b, sample) || bytes.Count(a, sample) != 1 {
		t.Error("a keystream was used twice")
	}
}

// The stored format must stay readable.
func TestStoredFormat(t *testing.T) {
	unhex := func(text string) []byte { return must(hex.DecodeString(text)) }
	stored := unhex("73737373737373737373737373737373268aa09c5a06cb065a0834fe6d34e86a98d0c86e29")
	e := &Envelope{Key: unhex("6b6b6b6b6b6b6b6b6b6b6b6b6b6b6b6b6f7131b99ccc334abf42996bebe1e311ac93e140b6c53b991072fd97ae7220916deb46998ae274569ae85613f719e73b"), Stored: int64(len(stored)), Layout: []byte{2, 1, 5}}
	key := must((&CustomerKey{secret{7}}).Open(e))
	if got := must(io.ReadAll(must(must(key.Decrypt(e, &memory{b: stored}, e.Stored)).Range(0, 5)))); string(got) != "hello" {
		t.Errorf("got %q", got)
	}
}

func headers(algorithm, key, sum string) http.Header {
	return http.Header{Prefix + "Algorithm": {algorithm}, Prefix + "Key": {key}, Prefix + "Key-Md5": {sum}}
}

func encoded(raw []byte) (key, sum string) {
	digest := md5.Sum(raw)
	return base64.StdEncoding.EncodeToString(raw), base64.StdEncoding.EncodeToString(digest[:])
}

func TestEnvelopeNeedsItsKey(t *testing.T) {
	text, sum := encoded(random(keySize))
	k := must(ParseKey(headers(Algorithm, text, sum), Prefix))
	object, e := k.NewObjectKey()
	if got, err := k.Open(e); err != nil || *got != *object {
		t.Errorf("the envelope does not return its object key: %v", err)
	}
	if _, err := new(CustomerKey).Open(e); !errors.Is(err, ErrWrongKey) {
		t.Errorf("another key: %v", err)
	}
	other, _ := k.NewObjectKey()
	if _, err := other.OpenSum(object.SealSum([]byte("sum"))); foci.KindOf(err) != foci.Corrupt {
		t.Errorf("the checksum of another object: %v", err)
	}
	//lint:ignore SA9005 The test checks that JSON shows nothing of the key.
	if got := fmt.Sprintf("%v %x %#v %s", k, *k, object, must(json.Marshal(k))); got != "[secret] [secret] [secret] {}" {
		t.Errorf("keys are printed as %s", got)
	}
}

func TestInvalidHeaders(t *testing.T) {
	key, sum := encoded(random(keySize))
	short, shortSum := encoded(random(16))
	for want, h := range map[string]http.Header{
		"valid encryption algorithm":      headers("", key, sum),
		"InvalidEncryptionAlgorithmError": headers("aes256", key, sum),
		"appropriate secret key":          headers(Algorithm, "", sum),
		"secret key was invalid":          headers(Algorithm, short, shortSum),
		"client calculated MD5":           headers(Algorithm, key, ""),
		"did not match":                   headers(Algorithm, key, shortSum),
	} {
		_, err := ParseKey(h, Prefix)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(fmt.Sprint(err, s3err.Of(err).Details), key) {
			t.Errorf("got %v, want an error with %q and without the key", err, want)
		}
	}
}

func FuzzParseKey(f *testing.F) {
	key, sum := encoded(random(keySize))
	f.Add(Algorithm, key, sum)
	f.Fuzz(func(t *testing.T, algorithm, key, sum string) {
		k, err := ParseKey(headers(algorithm, key, sum), Prefix)
		if err == nil && algorithm+key+sum != "" && (algorithm != Algorithm || k.md5() != sum) {
			t.Errorf("accepted %q, %q and %q", algorithm, key, sum)
		}
	})
}

// Any layout and content yield only an error or plaintext that was encrypted as a part.
func FuzzDecrypt(f *testing.F) {
	parts := slices.Concat(encrypt(1, []byte("aaa")), encrypt(3, []byte("aa")))
	layout := Layout(nil).Add(1, 3).Add(3, 2).Encode()
	f.Add(parts, layout, int64(0), int64(1), int64(4))
	f.Add(slices.Concat(parts, layout), []byte(nil), int64(len(layout)), int64(5), int64(0))
	f.Fuzz(func(t *testing.T, stored, layout []byte, trailer, off, length int64) {
		e := &Envelope{Stored: int64(len(stored)), Layout: layout, Trailer: trailer}
		o, err := testKey.Decrypt(e, &memory{b: stored}, e.Stored)
		if err != nil {
			return
		}
		r, err := o.Range(off, length)
		if err != nil {
			return
		}
		if got, err := io.ReadAll(r); strings.Trim(string(got), "a") != "" || err == nil && int64(len(got)) != length {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
