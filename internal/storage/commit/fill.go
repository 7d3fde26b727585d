package commit

import "github.com/foci-store/foci/internal/storage/index"

// FillStep is a step of the backfill. It changes only the index, and may be repeated after an error.
type FillStep struct {
	Stage    []*index.Staged // Stage lists the staged rows to add.
	Describe []*index.Staged // Describe lists the records whose detail rows to write. Records that have left the index are skipped.
	Unstage  []*index.Staged // Unstage lists the staged rows to delete.
	Progress *index.Fill     // Progress replaces the stored progress, unless it is nil.
}

// Fill commits a step of the backfill. It returns when the index holds that step and all writes that were admitted
// earlier.
func (q *Queue) Fill(step *FillStep) error { return q.Commit(Item{fill: step}) }

// fill adds a step of the backfill to the batch.
func (c *committer) fill(batch *commitBatch, it *Item) {
	step := it.fill
	for _, s := range step.Describe {
		if err := c.plan.Describe(batch.rows, s); err != nil {
			c.refuse(it, err) // The rows already added need no undo: they are correct whether or not the batch is committed.
			return
		}
	}
	for _, s := range step.Unstage {
		batch.rows.Unstage(s)
	}
	for _, s := range step.Stage {
		batch.rows.Stage(s)
	}
	if step.Progress != nil {
		batch.rows.SetFill(*step.Progress)
	}
	batch.items = append(batch.items, *it)
}
