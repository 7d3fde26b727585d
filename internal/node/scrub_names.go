package node

import (
	"encoding/hex"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/storage/store"
)

// namingTime limits how long a status request looks up names. Each name may need a seek on a failing disk.
const namingTime = 2 * time.Second

// nameBadRecords adds the buckets and keys to the bad records of the reports. It leaves out the names that it does not
// get in time, so a slow disk cannot make the request fail.
func (ad *adminService) nameBadRecords(reports []report.ScrubReport) {
	type found struct {
		record *report.BadRecord
		name   foci.Name
	}
	names, stop := make(chan found), make(chan struct{})
	defer close(stop)
	pending := 0
	for i := range reports {
		bad, b := reports[i].Bad, ad.backends.find(reports[i].Backend)
		if len(bad) == 0 || b.Backend == nil || b.disk.Refusal() != nil {
			continue
		}
		pending += len(bad)
		records := slices.Clone(bad) // The goroutine may outlive the request, so it reads a copy.
		go func() {
			for j := range records {
				select {
				case names <- found{&bad[j], nameOfRecord(b.Backend, records[j].ID)}:
				case <-stop:
					return
				}
			}
		}()
	}
	late := time.After(namingTime)
	for range pending {
		select {
		case f := <-names:
			f.record.Bucket, f.record.Key = f.name.Bucket, f.name.Key
		case <-late:
			return
		}
	}
}

// nameOfRecord returns the name that a report shows for the ID of a bad record, or the zero name. The keys in the
// cluster's own buckets name users and their credentials, and any reader of all buckets may see the report.
func nameOfRecord(b *store.Backend, idText string) foci.Name {
	raw, err := hex.DecodeString(idText)
	if err != nil || len(raw) != len(foci.ID{}) { // The damage has no known ID.
		return foci.Name{}
	}
	name, _ := b.FindName(foci.ID(raw)) // The report then shows only the ID.
	if rights.IsReserved(name.Bucket) {
		name.Key = ""
	}
	return name
}
