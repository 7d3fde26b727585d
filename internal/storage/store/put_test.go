package store

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestUncheckedID: the store checks the id of a record itself, unless its caller says
// that it has; the rest it checks in any case.
func TestUncheckedID(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer func() { _ = b.Close() }()
	whole := storetest.Record(record.OpPut, "key", 1, []byte("content"), nil)
	other := whole
	other.ID = foci.ObjectID(foci.Name{Bucket: whole.Name.Bucket, Key: "another"})
	cut := whole
	cut.Length--
	for name, c := range map[string]struct {
		s    wire.Store
		want foci.Kind
	}{
		"whole":                       {wire.Store{Record: whole}, 0},
		"whole, checked":              {wire.Store{Record: whole, Checked: true}, 0},
		"id of another name":          {wire.Store{Record: other}, foci.Invalid},
		"another length":              {wire.Store{Record: cut}, foci.Invalid},
		"another length, but checked": {wire.Store{Record: cut, Checked: true}, foci.Invalid},
	} {
		done := make(chan error, 1)
		b.Put(&c.s, func(_ bool, err error) { done <- err })
		if err := <-done; (err == nil) != (c.want == 0) || foci.KindOf(err) != c.want {
			t.Errorf("%s: %v", name, err)
		}
	}
	if v, _, err := b.Query(other.ID, 0); err != nil || v.Count != 0 {
		t.Errorf("a record is stored in another object's place: %+v, %v", v, err)
	}
}
