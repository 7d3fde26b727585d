// Package sorted merges sorted slices.
//
// It owns no state and starts no goroutine.
package sorted

// Merge returns the elements of two sorted slices in one new sorted slice. isBefore reports whether x sorts
// before y. Of two equal elements, the element of a comes first.
func Merge[T any](a, b []T, isBefore func(x, y *T) bool) []T {
	out := make([]T, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if isBefore(&b[0], &a[0]) {
			out, b = append(out, b[0]), b[1:]
		} else {
			out, a = append(out, a[0]), a[1:]
		}
	}
	return append(append(out, a...), b...)
}
