package layout

import "github.com/foci-store/foci"

// reducedMark is the name of the bucket entry that marks the result of [Layout.Reduced]. The mark has
// the form of a removed bucket, because release 0.3.0 rejects unknown fields, but keeps and ignores
// such an entry. Users cannot create a bucket with this name, which is reserved.
const reducedMark = "foci.reduced-layout"

// EnableObjectModel returns a layout with ObjectModel set. The caller must have checked that all nodes
// support the object model.
func (l *Layout) EnableObjectModel() (*Layout, error) {
	next := l.next()
	next.ObjectModel = true
	return next.validated()
}

// Reduced returns the layout in the form that clients of release 0.3.0 can parse: without
// ObjectModel and the bucket settings that depend on it. The caller must not modify the result.
func (l *Layout) Reduced() *Layout {
	if !l.ObjectModel {
		return l
	}
	r := l.Clone()
	r.hideProtection()
	r.hideFileSystems()
	r.ObjectModel = false
	for name, b := range r.Buckets {
		b.clearSettings()
		r.Buckets[name] = b
	}
	r.setBucket(reducedMark, Bucket{Groups: r.DefaultGroups, Removed: true})
	return r
}

// IsReduced reports whether [Layout.ForProtocol] has removed fields from the layout. An old node client
// stores such a layout and offers it to its peers. No process may adopt the layout, because it shows
// versioned, encrypted or locked buckets, or file systems, as ordinary buckets.
func (l *Layout) IsReduced() bool {
	_, marked := l.Buckets[reducedMark]
	_, hidden := l.Buckets[hiddenFileSystemsMark]
	_, unprotected := l.Buckets[hiddenProtectionMark]
	return marked || hidden || unprotected
}

// ErrReduced is the error for an attempt to use a layout for which [Layout.IsReduced] is true.
var ErrReduced error = &foci.Error{
	Kind: foci.NotReady, Msg: "the layout comes from a client of an older release, and lacks the newer settings of the buckets",
	Fix: "get the layout from a storage node, using this release",
}
