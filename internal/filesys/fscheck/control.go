package fscheck

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// controlObjects has a decoder for each kind of object that may be read when a session or a freeze starts.
var controlObjects = []struct {
	prefix string
	decode func([]byte) error
}{
	{fsformat.CounterKey, decoder(fsformat.DecodeCounter)},
	{fsformat.CatalogKey, decoder(fsformat.DecodeCatalog)},
	{fsformat.FreezeKey, decoder(fsformat.DecodeFreeze)},
	{fsformat.SessionPrefix, decoder(fsformat.DecodeSession)},
	{fsformat.JournalPrefix, decoder(fsformat.DecodeSlot)},
	{fsformat.RecallPrefix, decoder(fsformat.DecodeRecalls)},
}

func decoder[T any](decode func([]byte) (T, error)) func([]byte) error {
	return func(b []byte) error {
		_, err := decode(b)
		return err
	}
}

// explain looks for the damaged objects that have prevented the copy. It returns a report of them,
// or the copy's error if it finds none.
func (c *checker) explain(super fsformat.Superblock, failure error) (*Report, error) {
	if kind := foci.KindOf(failure); kind != foci.Corrupt && kind != foci.Busy {
		return nil, failure
	}
	for _, kind := range controlObjects {
		err := fscopy.Fetch(c.ctx, c.session, c.Name, kind.prefix, func(o fscopy.Object) error {
			if err := cmp.Or(o.Err, kind.decode(o.Data)); err != nil {
				c.damagedObject(o.Key, err)
			}
			return nil
		})
		if err != nil {
			return nil, failure
		}
	}
	required := []string{fsformat.CounterKey}
	if super.Format2 {
		required = append(required, fsformat.CatalogKey)
	}
	for _, key := range required {
		if _, err := c.session.Stat(c.ctx, foci.Name{Bucket: c.Name, Key: key}); err != nil && foci.KindOf(err) == foci.NotFound {
			c.damagedObject(key, fscopy.ErrMissing)
		}
	}
	if c.Damage == 0 {
		return nil, failure
	}
	slices.SortFunc(c.Problems, func(a, b Problem) int { return cmp.Compare(a.Key, b.Key) })
	c.Incomplete = true
	return &c.Report, nil
}
