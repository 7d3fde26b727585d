package check

import (
	"fmt"
	"slices"
)

// Fences checks on every key that once a change with a fencing token has taken effect, no
// change with a smaller token does. Changes take effect in version order.
func Fences(h []Op) error {
	for key, ops := range guaranteedKeys(h) {
		var done []Op
		for _, o := range ops {
			if o.Token > 0 && o.Outcome == Acknowledged && !o.Refused {
				done = append(done, o)
			}
		}
		slices.SortFunc(done, func(a, b Op) int { return a.Version.Compare(b.Version) })
		previous := Op{}
		for _, o := range done {
			if o.Token < previous.Token {
				return &Broken{Promise: "K2", Key: key, What: fmt.Sprintf("a change with token %d took effect after a change with token %d: %v, %v", o.Token, previous.Token, &o, &previous), History: ops}
			}
			previous = o
		}
	}
	return nil
}
