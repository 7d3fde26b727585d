package jobwindow

// Settled reports whether a mirror's destination is guaranteed to have a key's state as of [Window.Through]. The result
// is false while the key has undelivered work, or while a comparison is unfinished.
func (w *Window[C]) Settled(key string) bool {
	return w.entries[key] == nil && !w.head.Comparison.Needed()
}
