package fsformat

// Tree lists the sessions that may remove or rename directories. A mount trusts its cached directory names as long as
// the list has no other session. The tree object exists only in format 2, where the first mount creates it.
type Tree struct {
	Edits    uint64 // Edits counts the writes, so that the object never has the same content twice.
	Changers []SessionID
	// Disabled reports that the list was lost. Every session then counts as listed, permanently.
	Disabled bool
}

// Encode returns the content of the tree object.
func (t *Tree) Encode() []byte {
	w := newObject(typeTree, 4*len(t.Changers))
	w.uints(t.Edits)
	w.count(len(t.Changers))
	for _, s := range t.Changers {
		w.uints(uint64(s))
	}
	w.bool(t.Disabled)
	return w.finish()
}

// DecodeTree decodes the tree object. It fails with Corrupt if the object is damaged.
func DecodeTree(b []byte) (t Tree, err error) {
	err = decodeObject(b, typeTree, "tree object", func(r *reader) {
		t = Tree{r.uint64(), readList(r, r.session), r.bool()}
	})
	return t, err
}
