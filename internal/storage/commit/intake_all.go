package commit

// PutAll is like [Intake.Put] for several writes, but passes errors to their callbacks. It queues the writes at once if the
// queue has room, so that the first write does not get a batch and an fsync of its own.
func (in *Intake) PutAll(items []Item) {
	together := make([]Item, 0, len(items))
	for i := range items {
		it := &items[i]
		needsSteps, err := in.lookUp(it)
		switch {
		case err != nil:
		case needsSteps:
			err = in.queueAfterSteps(it)
		default:
			together = append(together, *it)
		}
		if err != nil {
			it.Done(false, err)
		}
	}
	if len(together) == 0 || in.queue.Put(together...) == nil {
		return
	}
	for _, it := range together {
		if err := in.queue.Put(it); err != nil {
			it.Done(false, err)
		}
	}
}
