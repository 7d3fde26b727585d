package check

import (
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci"
)

// Durable checks, after all faults are healed, that no acknowledged write is lost. Each write
// must be in a replica's log, or have been destroyed after every group held something newer.
// Writes at level One are exempt.
func Durable(h []Op, logged func(key string, o *Op) bool) error {
	for i := range h {
		o := &h[i]
		if o.Action != Get && o.Action != GetVersion && !o.Refused && o.Level != foci.One && o.Outcome == Acknowledged && !logged(o.Key, o) {
			return &Broken{Promise: "D", Key: o.Key, What: "an acknowledged write was lost: " + o.String()}
		}
	}
	return nil
}

// Converged checks that all replicas of each key hold the same content.
func Converged(contents map[string][][]string) error {
	for _, key := range slices.Sorted(maps.Keys(contents)) {
		replicas := contents[key]
		for i, c := range replicas {
			if !slices.Equal(c, replicas[0]) {
				return &Broken{Promise: "C", Key: key, What: fmt.Sprintf("replica 0 holds %q, replica %d holds %q", replicas[0], i, c)}
			}
		}
	}
	return nil
}
