package index

import (
	"errors"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// TestRestOfID: the id of an object comes back from its row, whether the row has a short
// name, or the id because the name is long or is not known.
func TestRestOfID(t *testing.T) {
	for _, c := range []struct {
		key   string
		bytes int
	}{{"k", 1 + len("bucket") + 1 + 1}, {strings.Repeat("k", 36), 44}, {strings.Repeat("k", 37), 45}, {strings.Repeat("k", 1000), 45}, {"", 45}} {
		n := foci.Name{Bucket: "bucket", Key: c.key}
		id := foci.ObjectID(n)
		if c.key == "" { // not known
			n = foci.Name{}
		}
		row := append(appendIDSuffix(nil, &id, n), "after"...)
		rest, named, after, ok := takeIDSuffix(row)
		if !ok || string(after) != "after" || len(row)-len(after) != c.bytes {
			t.Fatalf("key of %d bytes: %d bytes, then %q, %v", len(c.key), len(row)-len(after), after, ok)
		}
		if got, ok := rowID(objectKey(nil, &id), rest, named); got != id || !ok {
			t.Errorf("key of %d bytes: the id is %v, want %v", len(c.key), got, id)
		}
		other := foci.ObjectID(foci.Name{Bucket: "bucket", Key: "other"})
		if _, ok := rowID(objectKey(nil, &other), rest, named); ok && named {
			t.Errorf("key of %d bytes: it passes for the row of another object", len(c.key))
		}
	}
}

// TestIDsThatBeginAlike: an id that only begins like that of an object is that of none. Any
// client may ask for one.
func TestIDsThatBeginAlike(t *testing.T) {
	x := openTest(t, testOptions(vfs.NewCrashable()))
	defer x.Close()
	short, long := foci.Name{Bucket: "bucket", Key: "k"}, foci.Name{Bucket: "bucket", Key: strings.Repeat("k", 100)}
	commit(t, x, func(r *Rows) error {
		a, b := foci.ObjectID(short), foci.ObjectID(long)
		return errors.Join(r.SetObject(&a, short, single(record.OpPut, 1)), r.SetObject(&b, long, single(record.OpPut, 1)))
	})
	for _, flushed := range []bool{false, true} {
		for _, n := range []foci.Name{short, long} {
			id := foci.ObjectID(n)
			if _, ok, err := x.Object(&id); !ok || err != nil {
				t.Fatalf("%v is not found, %v", n, err)
			}
			id[len(id)-1] ^= 1
			if _, ok, err := x.Object(&id); ok || err != nil {
				t.Errorf("flushed %v: an id that begins like that of %v is found, %v", flushed, n, err)
			}
			if s, err := x.Absent(&id); s != (Summary{}) || err != nil {
				t.Errorf("flushed %v: an id that begins like that of %v has %+v, %v", flushed, n, s, err)
			}
		}
		if err := x.Flush(); err != nil {
			t.Fatal(err)
		}
	}
}
