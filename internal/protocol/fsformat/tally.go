package fsformat

// TallyKey is the key of the [Tally].
const TallyKey = "inodes"

// Tally is the part of the inode count that is not in the session objects. It exists only in format 2. To count the
// inodes that have names, add the fields Initial and Ended. Then add the [Session.Inodes] of each stored session that
// the Included field does not list.
type Tally struct {
	Counted bool  // Counted reports that Initial is known.
	Initial int64 // Initial counts the inodes that no session accounts for, such as those of a restored backup.
	Ended   int64 // Ended is the sum of the Session.Inodes of the sessions that have ended cleanly.
	// Included lists the sessions that the Ended field already counts, but whose session objects may still exist.
	Included []SessionID
}

// Encode returns the content of the tally's object.
func (t *Tally) Encode() []byte {
	w := newObject(typeTally, 4*len(t.Included))
	w.beginFormat2()
	w.bool(t.Counted)
	w.int(t.Initial)
	w.int(t.Ended)
	w.count(len(t.Included))
	for _, s := range t.Included {
		w.uints(uint64(s))
	}
	return w.finish()
}

// DecodeTally decodes the tally. It fails with Corrupt if the object is damaged.
func DecodeTally(b []byte) (t Tally, err error) {
	err = decodeObject(b, typeTally, "inode count", func(r *reader) {
		t = Tally{Counted: r.bool(), Initial: r.int(), Ended: r.int(), Included: readList(r, r.session)}
		r.require(r.format2)
	})
	return t, err
}
