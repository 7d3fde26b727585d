package recovery

import (
	"errors"

	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// enableDetails makes the replay write detail rows if the index already has such rows. An empty index gets detail rows
// from the start, and needs no backfill.
func (r *replayer) enableDetails() error {
	_, enabled, err := r.index.Fill()
	isEmpty := r.meta.Cursor == segment.Pos{} && r.meta.Totals == index.Totals{}
	if err == nil && !enabled && isEmpty && !r.opts.OmitsDetails {
		rows := r.index.NewRows()
		rows.SetFill(index.Fill{Done: true})
		err = errors.Join(rows.Commit(), rows.Close())
		enabled = err == nil
	}
	if enabled {
		r.index.EnableDetails()
	}
	return err
}
