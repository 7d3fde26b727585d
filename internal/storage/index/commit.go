package index

import "errors"

// ErrGone is the outcome of a commit to an index that has failed.
var ErrGone = errors.New("the index has failed")

// Gone returns a channel that is closed when the index has failed or been abandoned.
func (x *Index) Gone() <-chan struct{} { return x.gone }

// Full returns a channel that is closed while the index waits for space.
func (x *Index) Full() <-chan struct{} {
	if x.files == nil {
		return nil
	}
	return x.files.Full()
}

// Abandon stops all further writes of the index.
func (x *Index) Abandon() {
	x.once.Do(func() { close(x.gone) })
	if x.files != nil {
		x.files.Cut()
	}
}

// IsFull reports whether the index waits for space.
func (x *Index) IsFull() bool { return x.files != nil && x.files.IsFull() }

// Trouble returns the reason why the index cannot write, or "" if it can.
func (x *Index) Trouble() string {
	if why := x.trouble.Load(); why != nil {
		return *why
	}
	return ""
}

// Settle finishes opening the index after the log has been replayed. It waits for a running
// spill, so that a full disk is detected before new rows arrive. It then starts to fill the id
// filter in the background.
func (x *Index) Settle() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.frozen != nil {
		if err := x.awaitSpill(); err != nil {
			return err
		}
	}
	if !x.ids.state.Load().ready && x.collected == nil {
		x.collected = make(chan struct{})
		go x.collectIDs(x.collected)
	}
	return nil
}

// Close flushes the in-memory rows, so that the next start need not replay them. A failed flush
// loses no data. An index that has failed or is waiting for space is abandoned.
func (x *Index) Close() {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		x.end()
	}()
	select {
	case <-ended:
	case <-x.gone:
	case <-x.Full():
	}
	x.Abandon()
	x.ids.release()
	if x.fork != nil {
		_ = x.fork.Release()
	}
}

// end flushes the in-memory rows and closes Pebble.
func (x *Index) end() {
	close(x.closing) // stop retrying failed spills
	if x.trouble.Load() == nil && x.files != nil && !x.readOnly {
		if err := x.Flush(); err != nil {
			x.log.Warn("cannot flush the index; the next start replays the missing records from the log", "err", err)
		}
	}
	x.mu.RLock()
	running := []chan struct{}{x.spilled, x.collected}
	x.mu.RUnlock()
	for _, ended := range running {
		if ended != nil {
			<-ended
		}
	}
	x.mu.Lock()
	if x.idle != nil {
		x.idle.Stop()
	}
	x.mu.Unlock()
	if err := pebbleOf(x).Close(); err != nil {
		x.log.Warn("index closed with an error", "err", err)
	}
}
