package archive

import (
	"testing"

	"github.com/foci-store/foci"
)

func FuzzOldOmissionNamesItsObject(f *testing.F) {
	f.Add("dir/file")
	f.Add("this is not in the backup")
	f.Fuzz(func(t *testing.T, key string) {
		for text, want := range map[string]foci.Name{
			"object films/" + key + " is not in the backup, because no replica has an intact copy":    {Bucket: "films", Key: key},
			"bucket films lacks 3 unlisted versions, because no replica has an intact copy (list 00)": {Bucket: "films"},
			"file system " + key + " is not in the backup":                                            {},
		} {
			if got := (Omission{Text: text}).Lost(); got != want {
				t.Errorf("%q names %+v, want %+v", text, got, want)
			}
		}
	})
}
