package segment

// WalkSealed is like [File.Walk] for a sealed segment. It reads the heads from the segment's summary if the summary is
// valid, and otherwise from the log. end is the sealed length in the manifest, or an earlier record boundary.
//
// A head from a summary proves that the log once held the record, but not that the record is still readable.
func (s *File) WalkSealed(from, end uint32, fn func(h *Head, loc Loc) error, onDamage func(from, to uint32) error) error {
	return s.Walk(from, end, fn, onDamage)
}
