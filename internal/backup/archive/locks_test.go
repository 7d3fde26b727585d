package archive

import (
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// The locks of any accepted file are valid, and survive a round trip.
func FuzzLocks(f *testing.F) {
	version := foci.Version{Time: 1}.String()
	f.Add(`{"bucket":"books","key":"a","version":"` + version + `","mode":"compliance","until_us":5,"hold":1}` + "\n")
	f.Add(`{"bucket":"books","key":"` + strings.Repeat("<", foci.MaxKeyLen) + `","version":"` + version + `","hold":2}`)
	f.Add(`{"bucket":"books","key":"a","version":"` + version + `","mode":"compliance"}`)
	f.Fuzz(func(t *testing.T, text string) {
		var first, second []VersionLock
		if _, err := readLocks(strings.NewReader(text), func(l *VersionLock) error { first = append(first, *l); return nil }); err != nil {
			if foci.KindOf(err) != foci.Corrupt {
				t.Fatal(err)
			}
			return
		}
		fs := vfs.NewCrashable()
		file, err := WriteLocks(fs, "/", func(add func(*VersionLock) error) (err error) {
			for i := 0; i < len(first) && err == nil; i++ {
				if (first[i].Mode == 0) != (first[i].Until == 0) {
					t.Errorf("%+v is accepted", first[i])
				}
				err = add(&first[i])
			}
			return err
		})
		if err == nil {
			err = ReadLocks(fs, "/", file, func(l *VersionLock) error { second = append(second, *l); return nil })
		}
		if err != nil || !slices.Equal(first, second) {
			t.Errorf("%+v is read back as %+v, %v", first, second, err)
		}
	})
}
