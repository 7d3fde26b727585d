package upload

import (
	"context"
	"fmt"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// A client may upload a part number several times, and the last upload must win. The timestamps of the records cannot
// decide that, because they come from nodes whose clocks differ. Each upload of a part therefore removes the earlier record.
//
// A listing would find the earlier record, but needs a quorum in every token range. Each part number has a pointer
// instead, which holds the key of the latest record.
//
// Releases before 0.7.0 wrote no pointer, and removed all earlier records. Therefore:
//
//  1. If a pointer's record still exists, it is the latest record. A gateway of an older release would have removed it
//     when it replaced the part.
//  2. A record that was written by an older release, or by a concurrent or failed upload, may remain beside the latest
//     record until the upload ends.

// pointerName returns the name of a part number's pointer. A listing of the upload's parts does not include that name.
func pointerName(id string, number int) foci.Name {
	return foci.Name{Bucket: Reserved, Key: fmt.Sprintf("%s%s.%05d", parts, id, number)}
}

// Earlier returns the keys of the records that a new part with the given number replaces. Call Earlier before storing
// the part's content, so that a failure leaves no content behind.
func (s Store) Earlier(ctx context.Context, id string, number int) ([]string, error) {
	info, err := s.Stat(ctx, pointerName(id, number))
	switch {
	case err == nil:
		return []string{string(info.Meta)}, nil
	case foci.KindOf(err) == foci.NotFound:
		return nil, nil
	}
	return nil, err
}

// AddPart records a stored part as the latest part with its number, and removes the records that [Store.Earlier] has
// found. It returns the replaced parts, which the caller should release.
func (s Store) AddPart(ctx context.Context, id string, p *Part, earlier []string) (replaced []client.Part, err error) {
	n, err := partName(id, p)
	if err == nil {
		_, err = s.Put(ctx, n, strings.NewReader(""), 0, p.options())
	}
	if err != nil && foci.KindOf(err) != foci.OutcomeUnknown && p.Free != nil {
		p.Free() // Without a record, not even an abort would find the content.
	}
	if err == nil {
		_, err = s.Put(ctx, pointerName(id, p.Number), strings.NewReader(""), 0, client.PutOptions{Meta: client.Meta([]byte(n.Key))})
	}
	if err != nil {
		return nil, err
	}
	for _, key := range earlier {
		if key == n.Key { // an empty or shared part that was sent again
			continue
		}
		if _, err := s.Remove(ctx, foci.Name{Bucket: Reserved, Key: key}); err != nil {
			return replaced, err
		}
		if old, err := parsePart(strings.TrimPrefix(key, parts+id+"/")); err == nil {
			replaced = append(replaced, old.Part)
		}
	}
	return replaced, nil
}
