package mount

import "testing"

// lockedBytes describes the locks of other owners on a file's first bytes, with one letter for each byte.
func (h *host) lockedBytes(f *Handle) (letters string) {
	for i := range uint64(8) {
		h.must(func(c *Call) error {
			l, found, err := c.GetLock(f, Lock{Type: WriteLock, Start: i, End: i})
			if found {
				letters += map[LockType]string{ReadLock: "r", WriteLock: "w"}[l.Type]
			} else if err == nil {
				letters += "-"
			}
			return err
		})
	}
	return letters
}

// The kernel can give the owner ID of a closed file to a new file before it releases the closed file's handle.
func TestLateReleaseKeepsNewerLocks(t *testing.T) {
	const owner = 7
	w := newWorld(t)
	a, b := w.mount(), w.mount()
	a.create("f", "")
	observer, _ := b.open("f")
	openAndLock := func(kind LockType, start, end uint64) *Handle {
		f, _ := a.open("f")
		a.must(func(c *Call) error {
			_, err := c.SetLock(f, Lock{Owner: owner, Type: kind, Start: start, End: end}, false)
			return err
		})
		return f
	}
	first, second, third := openAndLock(WriteLock, 0, 6), openAndLock(ReadLock, 1, 3), openAndLock(WriteLock, 3, 4)
	check(t, "locks", b.lockedBytes(observer), "wrrwwww-")
	a.must(releasing(second))
	check(t, "locks without the second handle", b.lockedBytes(observer), "w--wwww-")
	a.must(releasing(first))
	check(t, "locks without the first handle", b.lockedBytes(observer), "---ww---")

	// A process loses the locks of all its handles when it closes any descriptor.
	fourth := openAndLock(WriteLock, 0, 0)
	a.must(func(c *Call) error { return c.Flush(fourth, owner) })
	check(t, "locks after a close", b.lockedBytes(observer), "--------")
	fifth := openAndLock(WriteLock, 0, 7)
	a.must(releasing(third))
	a.must(releasing(fourth))
	check(t, "locks of the last handle", b.lockedBytes(observer), "wwwwwwww")
	a.must(releasing(fifth))
	check(t, "locks without any handle", b.lockedBytes(observer), "--------")
}
