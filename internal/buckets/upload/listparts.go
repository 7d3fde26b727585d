package upload

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Parts yields, in order, the parts of an upload whose numbers are greater than the given number. It is meant for
// counting bytes: it omits the digests of parts that the replicas encrypt, and may miss a part that is being re-uploaded.
func (s Store) Parts(ctx context.Context, id string, above int) iter.Seq2[*Part, error] {
	return s.parts(ctx, id, above, false)
}

// PartsOf is like [Store.Parts], but includes all digests and the parts that are being re-uploaded.
//
// A listing reads each token range at a different time. If a part is re-uploaded during the listing, the listing may read
// one range before the new record is written, and another range after the old record is removed. The old record's
// tombstone is then the only sign of the part, so PartsOf lists tombstones too.
func (s Store) PartsOf(ctx context.Context, u *Upload, above int) iter.Seq2[*Part, error] {
	return s.parts(ctx, u.ID, above, true)
}

// partRecords holds the listed records of one part number.
type partRecords struct {
	number       int
	live         []*Part
	hasTombstone bool
}

func (s Store) parts(ctx context.Context, id string, above int, exact bool) iter.Seq2[*Part, error] {
	prefix := parts + id + "/"
	options := client.ListOptions{Prefix: prefix, After: fmt.Sprintf("%s%05d0", prefix, above), Meta: exact, Removed: exact}
	return func(yield func(*Part, error) bool) {
		var records partRecords
		emit := func() bool {
			p, err := s.latest(ctx, id, &records)
			if err != nil {
				yield(nil, err)
				return false
			}
			return p == nil || yield(p, nil)
		}
		for item, err := range s.List(ctx, Reserved, options) {
			var p *Part
			if err == nil && !item.Removed {
				p, err = listedPart(&item, prefix, exact)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if number := listedNumber(item.Key[len(prefix):]); number != records.number {
				if !emit() {
					return
				}
				records = partRecords{number: number}
			}
			if item.Removed {
				records.hasTombstone = true
			} else {
				records.live = append(records.live, p)
			}
		}
		emit()
	}
}

// listedNumber returns the part number at the start of a record's fields, or 0 if there is none.
func listedNumber(fields string) int {
	text, _, _ := strings.Cut(fields, "/")
	number, _ := strconv.Atoi(text)
	return number
}

// latest returns the current part for one part number, given that number's listed records. It returns nil if there is
// no such part.
func (s Store) latest(ctx context.Context, id string, r *partRecords) (*Part, error) {
	if r.hasTombstone || len(r.live) > 1 { // The listing may show a replaced record.
		if p, err := s.lookUp(ctx, id, r.number); p != nil || err != nil {
			return p, err
		}
	}
	if len(r.live) == 0 {
		return nil, nil
	}
	return slices.MaxFunc(r.live, func(a, b *Part) int { return a.Modified.Compare(b.Modified) }), nil
}

// lookUp returns the part whose record [Store.Earlier] names. It returns nil if there is no such record, for example
// because the record has expired, or because a release before 0.7.0 has replaced it.
func (s Store) lookUp(ctx context.Context, id string, number int) (*Part, error) {
	var missing []string
	for {
		keys, err := s.Earlier(ctx, id, number)
		if err != nil || len(keys) == 0 || slices.Equal(keys, missing) {
			return nil, err
		}
		info, err := s.Stat(ctx, foci.Name{Bucket: Reserved, Key: keys[0]})
		if err == nil {
			item := client.Item{Key: keys[0], Modified: time.Unix(0, info.Written.Time), Meta: info.Meta}
			return listedPart(&item, parts+id+"/", true)
		}
		if foci.KindOf(err) != foci.NotFound {
			return nil, err
		}
		missing = keys // Retry, because another upload may have replaced the record since Earlier returned.
	}
}
