package fsformat

import (
	"reflect"
	"testing"
	"time"
)

func FuzzCatalogWithSchedule(f *testing.F) {
	sample := Catalog{
		Generation: 2, Edits: 3, Snapshots: []Snapshot{{Generation: 1, Name: "auto-1", Time: 4, NextBlocks: []BlockID{{5, 6}}}},
		Schedule: Schedule{time.Minute, 1, 2, 3, 4, 5}, Attempts: Attempts{6, 7, 8, "why"},
	}
	data := sample.Encode()
	if got, err := DecodeCatalog(data); err != nil || !reflect.DeepEqual(got, sample) {
		f.Errorf("the catalog is decoded as %+v, %v", got, err)
	}
	f.Add(data[:len(data)-4])
	sample.Schedule.Every = time.Second
	data = sample.Encode()
	f.Add(data[:len(data)-4])
	f.Fuzz(func(t *testing.T, body []byte) {
		first, err := DecodeCatalog(writer(body[:len(body):len(body)]).finish())
		if err != nil {
			return
		}
		if second, err := DecodeCatalog(first.Encode()); err != nil || !reflect.DeepEqual(first, second) || !first.Schedule.Valid() {
			t.Fatalf("%+v is decoded again as %+v, %v", first, second, err)
		}
	})
}
