package index

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// TestAscending looks up objects in the order of their ids, in tables and in Pebble. What
// is found is what the index had when that began, whatever is changed and spilled meanwhile.
func TestAscending(t *testing.T) {
	objects, o := 2000, testOptions(vfs.NewCrashable())
	if testing.Short() { // The race detector makes lookups very slow.
		objects, o.MemTableBytes = objects/8, o.MemTableBytes/8
	}
	x := openTest(t, o)
	defer x.Close()
	ids := make([]foci.ID, objects)
	for i := range ids {
		n := foci.Name{Bucket: "b", Key: fmt.Sprint(i)}
		ids[i] = foci.ObjectID(n)
		commit(t, x, func(r *Rows) error {
			if i%4 == 0 { // there is none
				return nil
			}
			if i%4 == 1 {
				return r.SetObject(&ids[i], n, single(record.OpPut, i))
			}
			return fullRows(r, n, &ids[i], single(record.OpPut, i))
		})
		if i == len(ids)/2 {
			if err := x.Flush(); err != nil {
				t.Fatal(err)
			}
		}
	}
	slices.SortFunc(ids, func(a, b foci.ID) int { return bytes.Compare(a[:], b[:]) })
	want := make([][]any, len(ids))
	for i := range ids {
		want[i] = lookedUp(x, &ids[i])
	}
	a, err := x.Ascending()
	if err != nil {
		t.Fatal(err)
	}
	commit(t, x, func(r *Rows) error {
		for i := range ids {
			if err := r.DeleteObject(&ids[i]); err != nil {
				return err
			}
		}
		return nil
	})
	if err := x.Flush(); err != nil {
		t.Fatal(err)
	}
	for i := range ids {
		if got := lookedUp(a, &ids[i]); !reflect.DeepEqual(got, want[i]) {
			t.Fatalf("object %d:\n%v, want\n%v", i, got, want[i])
		}
	}
	if err := a.Close(); err != nil {
		t.Error(err)
	}
}

// lookup is what [Index] and [Ascending] have in common.
type lookup interface {
	Object(*foci.ID) (Summary, bool, error)
	Versions(*foci.ID, foci.Version, func(Placed) bool) error
}

func lookedUp(from lookup, id *foci.ID) (all []any) {
	s, ok, err := from.Object(id)
	all = append(all, s, ok, err)
	err = from.Versions(id, foci.Version{}, func(p Placed) bool {
		all = append(all, p)
		return true
	})
	return append(all, err)
}
