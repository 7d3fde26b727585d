package mounts

import "testing"

// A mount starts its guard only if it finds its own source in the mount table.
func TestUnescapeSource(t *testing.T) {
	if got, want := unescape(`home/C\043\040code\134043`), `home/C# code\043`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
