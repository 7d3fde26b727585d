package importer

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
)

func TestVerifier(t *testing.T) {
	data := []byte("aaaabbbbcc")
	encode := func(sum [32]byte) string { return base64.StdEncoding.EncodeToString(sum[:]) }
	var md5s, sums []byte
	for part := range slices.Chunk(data, 4) {
		m, s := md5.Sum(part), sha256.Sum256(part)
		md5s, sums = append(md5s, m[:]...), append(sums, s[:]...)
	}
	single, multi, other := fmt.Sprintf("%x", md5.Sum(data)), fmt.Sprintf("%x-3", md5.Sum(md5s)), fmt.Sprintf("%x", md5.Sum(nil))
	sha := func(sum string) http.Header { return http.Header{"X-Amz-Checksum-Sha256": {sum}} }
	kms, right, wrong := http.Header{sseHeader: {"aws:kms"}}, []int64{4, 4, 2}, []int64{5, 3, 2}
	for _, c := range []struct {
		name, etag string
		header     http.Header
		parts      partSizes
		opaque     bool
		verified   bool
		err        error
	}{
		{name: "MD5", etag: single, verified: true},
		{name: "damage", etag: other, err: errMismatch},
		{name: "opaque ETags", etag: other, opaque: true},
		{name: "SSE-KMS", etag: other, header: kms},
		{name: "another form of ETag", etag: "0x8D4BCC2E4835CD0"},
		{name: "only a checksum", etag: other, header: sha(encode(sha256.Sum256(data))), verified: true},
		{name: "wrong checksum", etag: single, header: sha(encode(sha256.Sum256(nil))), err: errMismatch},
		{name: "parts", etag: multi, parts: partSizes{right, assumed}, verified: true},
		{name: "composite checksum", etag: multi, header: sha(encode(sha256.Sum256(sums)) + "-3"), parts: partSizes{right, reported}, verified: true},
		{name: "wrong composite checksum", etag: multi, header: sha(encode(sha256.Sum256(nil)) + "-3"), parts: partSizes{right, reported}, err: errMismatch},
		{name: "damaged part", etag: other + "-3", parts: partSizes{right, reported}, err: errMismatch},
		{name: "wrong assumption", etag: multi, parts: partSizes{wrong, assumed}, err: errWrongParts},
		{name: "wrong guess", etag: multi, parts: partSizes{wrong, guessed}},
		{name: "no guess", etag: multi, parts: partSizes{nil, guessed}},
	} {
		v := newVerifier(c.header, c.etag, c.parts, c.opaque)
		for piece := range slices.Chunk(data, 3) {
			v.add(piece)
		}
		got, verified, err := v.finish()
		if !errors.Is(err, c.err) || verified != c.verified {
			t.Errorf("%s: verified is %t, and the error is %v", c.name, verified, err)
		}
		if etag := got.Joined + fmt.Sprintf("%x", got.MD5); err == nil && etag != c.etag {
			t.Errorf("%s: the ETag became %s", c.name, etag)
		}
	}
}

func FuzzParts(f *testing.F) {
	f.Add("d41d8cd98f00b204e9800998ecf8427e-3", int64(20<<20))
	f.Fuzz(func(t *testing.T, etag string, size int64) {
		count, _ := parseETag(etag)
		if count == 0 || size < 0 {
			return
		}
		sizes, total := guessParts(size, count).sizes, int64(0)
		for _, n := range sizes {
			total += n
		}
		if sizes != nil && (total != size || len(sizes) != count) {
			t.Errorf("%d bytes in %d parts: got %v", size, count, sizes)
		}
	})
}
