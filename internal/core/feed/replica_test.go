package feed

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Consumers recognize a record that only restates a version by a time that is later than the version's write.
func TestExpiryIsNotReportedAsTheWrite(t *testing.T) {
	expired, id, at := foci.Version{Time: 1}, foci.Version{Time: 2}, foci.Version{Time: 3}
	lineage := record.Lineage{Of: record.State{Newest: id}}
	header := record.VersionHeader{ID: id, Written: id, Prev: id, PrevID: id, Replaces: record.Erasure{ID: expired}}
	p := NewPage(wire.LogCursor{}, Log{End: 10})
	p.Add(&record.Record{Entry: record.Entry{Op: record.OpVersion, Version: at}, Meta: header.Append(lineage.Append(nil))}, nil)
	if got := p.Reply(10).Records; len(got) != 1 || got[0].Kind != wire.ChangeVersionUpdate || got[0].At != at {
		t.Errorf("got %+v, want an update at %v", got, at)
	}
}

func TestKindOfANoncurrentRecord(t *testing.T) {
	id, at := foci.Version{Time: 1, Nonce: 1}, foci.Version{Time: 1, Nonce: 1 << 40}
	for name, c := range map[string]struct {
		described foci.Version
		intact    wire.LogPosition
		want      wire.ChangeKind
	}{
		"an inserted version":       {want: wire.ChangePut},
		"new metadata":              {described: id, want: wire.ChangeVersionUpdate},
		"new metadata after a hole": {described: id, intact: 5, want: wire.ChangePut},
	} {
		lineage, header := record.Lineage{Blind: c.described}, record.VersionHeader{ID: id, Written: id, Imported: true}
		kept := record.Record{Entry: record.Entry{Op: record.OpVersion, Version: at}, Meta: header.Append(lineage.Append(nil))}
		fact := record.Keep{ID: id, At: at}.Record(foci.ID{}, foci.Name{Bucket: "bucket", Key: "key"})
		p := NewPage(wire.LogCursor{}, Log{End: 10, Intact: c.intact})
		p.Add(&kept, nil)
		p.Add(&fact, &kept)
		if got := p.Reply(10).Records; len(got) != 1 || got[0].Kind != c.want || got[0].ID != id {
			t.Errorf("%s: got %+v, want one change of kind %d", name, got, c.want)
		}
	}
}
