package mount

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

func (h *host) lookupCurrent(name string) (Attr, error) {
	return result(h, func(c *Call) (Attr, error) {
		c.CurrentNames()
		return c.Lookup(fsformat.Root, name)
	})
}

func TestNewSessionWaitsForNameLease(t *testing.T) {
	w := newWorld(t)
	a := w.mountWith(Config{AttrTimeout: never / 2})
	a.create("f", "x")
	found, _ := a.lookupCurrent("f")
	check(t, "the only mount may cache the name", found.NameValid > 0, true)
	expires := w.now + found.NameValid

	b := w.mount()
	b.create("g", "x")
	check(t, "the creation came before the expiry", w.now < expires, true)
	b.must(unlinking("f"))
	check(t, "the removal came after the expiry", w.now > expires, true)
	_, err := a.lookupCurrent("f")
	check[error](t, "the removed name", err, ENOENT)
	found, err = a.lookupCurrent("g")
	check(t, "the new name", err, nil)
	check(t, "the cache time with two mounts", found.NameValid, 0)
}

func TestNameLeaseDistrustsOlderPages(t *testing.T) {
	w := newWorld(t)
	a, b := w.mountWith(Config{AttrTimeout: never / 2}), w.mount()
	b.create("f", "x")
	a.expect("f", "x", nil)
	b.must(unlinking("f"))
	b.must((*Call).Shutdown)
	a.must(func(c *Call) error {
		if !c.Alone() {
			return ErrWait
		}
		return nil
	})
	_, err := a.lookupCurrent("f")
	check[error](t, "the removed name", err, ENOENT)
}
