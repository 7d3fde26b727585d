package objmeta

import (
	"encoding/json"
	"reflect"
	"testing"
)

// TestPutsHavePlainMetadata fails if a change of the encoding takes ordinary objects off the fast path.
func TestPutsHavePlainMetadata(t *testing.T) {
	size, md5 := int64(1024), []byte("0123456789abcdef")
	for _, want := range []*Attributes{
		{Content: Content{Size: &size, MD5: md5}},
		{ContentType: "text/plain; charset=utf-8", Content: Content{Size: &size, MD5: md5, Algorithm: "CRC32", Sum: "jHNlIQ=="}},
	} {
		meta, err := want.Encode()
		if got := decodePlain(meta); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", meta, got, err)
		}
	}
}

// FuzzDecodePlain checks that decodePlain either declines or agrees with package json.
func FuzzDecodePlain(f *testing.F) {
	for _, seed := range []string{
		`{"content_type":"a/b","size":3,"md5":"rL0Y20zC+Fzt72VPzMSk2A==","checksum":"CRC32","sum":"jHNlIQ=="}`,
		`{"size":0,"md5":""}`,
		`{"size":-1,"md5":"AA==","sum":"x"}`,
		`{"size":03,"md5":"AA=="}`,
		`{"size":+3,"md5":"AA=="}`,
		`{"size":3,"md5":"A"}`,
		`{"size":3,"md5":"AA=="}x`,
		`{"size":3,"md5":"AA==","sse_c":{}}`,
		`{"content_type":"a","s3_acl":"private","size":3,"md5":"AA=="}`,
		`{"content_type":"a""size":3,"md5":"AA=="}`,
		`{"content_type":"a\u0026b","size":3,"md5":"AA=="}`,
		"{\"content_type\":\"\xff\",\"size\":3,\"md5\":\"AA==\"}",
		"{\"size\":3,\"md5\":\"AA\n==\"}",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, meta []byte) {
		got, want := decodePlain(meta), new(Attributes)
		if err := json.Unmarshal(meta, want); got != nil && (err != nil || !reflect.DeepEqual(got, want)) {
			t.Errorf("%q: got %+v, but package json returns %+v, %v", meta, got, want, err)
		}
	})
}

func BenchmarkDecode(b *testing.B) {
	for name, meta := range map[string][]byte{
		"plain": []byte(`{"content_type":"a/b","size":3,"md5":"rL0Y20zC+Fzt72VPzMSk2A==","checksum":"CRC32","sum":"jHNlIQ=="}`),
		"json":  []byte(`{"size":3,"content_type":"a/b","md5":"rL0Y20zC+Fzt72VPzMSk2A==","checksum":"CRC32","sum":"jHNlIQ=="}`),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				Decode(meta)
			}
		})
	}
}
