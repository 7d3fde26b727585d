package mount

import "testing"

func appending(f *Handle, content string, more bool) func(*Call) error {
	return func(c *Call) error {
		_, err := c.Append(f, []byte(content), more)
		return err
	}
}

func TestAppendKeepsLeaseBetweenParts(t *testing.T) {
	w := newWorld(t)
	a, b := w.mount(), w.mount()
	local := a.create("log", "-")
	remote, err := b.open("log")
	check(t, "open", err, nil)

	a.must(appending(local, "1", true))
	check(t, "an append between the parts", b.try(w.super.TTL/2, appending(remote, "b", false)), ErrWait)
	a.must(appending(local, "2", false))
	check(t, "an append after the last part", b.try(w.super.TTL/4, appending(remote, "b", false)), nil)

	// The last part never arrives if its writer is killed.
	a.must(appending(local, "3", true))
	b.must(appending(remote, "c", false))
	a.expect("log", "-12b3c", nil)
}
