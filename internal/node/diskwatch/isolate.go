package diskwatch

import "github.com/foci-store/foci/internal/core/diskhealth"

// Holder occupies a resource that the node's disks share, such as a channel or a worker slot.
type Holder interface {
	// Release makes the resource available to others, although the holder is still blocked.
	// It may be called concurrently with [Disk.Unhold], or just after it.
	Release(why error)
}

// Hold records that h is about to use the disk. If the disk hangs before the returned ticket is passed
// to Unhold, h.Release is called once.
func (d *Disk) Hold(h Holder) diskhealth.Ticket {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.holds.Add(h)
}

// Unhold ends a Hold.
func (d *Disk) Unhold(t diskhealth.Ticket) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.holds.Remove(t)
}

// blockedHolders returns the holders that have not been released yet.
func (d *Disk) blockedHolders() (all []Holder) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for h := range d.holds.All() {
		if *h != nil {
			all, *h = append(all, *h), nil
		}
	}
	return all
}

// Run calls f on another goroutine and waits for it. If the disk is hung, Run returns the refusal
// without calling f. If the disk hangs meanwhile, Run returns the refusal and f keeps running, so
// after an error the caller must not touch the variables that f writes.
func (d *Disk) Run(f func()) error {
	d.mu.Lock()
	hung, err := d.hung, d.Refusal()
	d.mu.Unlock()
	if err != nil {
		return err
	}
	done := make(chan struct{})
	d.spawn(func() {
		defer close(done)
		f()
	})
	select {
	case <-done:
		return nil
	case <-hung:
		if err := d.Refusal(); err != nil {
			return err
		}
		<-done // the disk has already recovered
		return nil
	}
}

// Apply calls f on another goroutine, and waits until f returns or the disk is hung. Unlike Run it
// always calls f. The functions run one at a time, in order, and a hung disk returns to service
// only after all of them have returned.
func (d *Disk) Apply(f func()) {
	done := make(chan struct{})
	d.mu.Lock()
	hung, previous := d.hung, d.applied
	d.applied = done
	d.unapplied++
	d.mu.Unlock()
	d.spawn(func() {
		defer close(done)
		<-previous
		f()
		d.mu.Lock()
		defer d.mu.Unlock()
		d.unapplied--
	})
	select {
	case <-done:
	case <-hung:
	}
}
