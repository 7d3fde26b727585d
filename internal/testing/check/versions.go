package check

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/foci-store/foci"
)

// VersionAction is the kind of an operation on a versioned object.
type VersionAction uint8

// The actions on versioned objects.
const (
	AddVersion    VersionAction = iota // a put, a remove, or an append to an object without content
	ImportVersion                      // adds a version with a given ID
	ExtendVersion                      // appends Value to the current version
	ReadCurrent                        // reads the current content
	ListVersions                       // lists all versions, the current one first
	FindVersion                        // reads the version Name
	DeleteVersion                      // deletes the version Name
	TagVersion                         // sets the metadata of the version Name to Value
)

var versionActionNames = [...]string{"add", "import", "extend", "read", "list", "find", "delete", "tag"}

// AnyNull is the Name of a deletion of the null version when the caller does not know which write created that version.
const AnyNull = "null"

// Version is one version as a reader saw it.
type Version struct {
	Name    string // Name identifies the operation that added the version.
	ID      foci.Version
	Null    bool
	Content []string // Content has the form of [Op.Read].
	Meta    string
}

// VersionOp is one operation by one caller on a versioned object.
type VersionOp struct {
	Key          string
	Action       VersionAction
	Call, Return int64
	Outcome      Outcome // Outcome is Failed for a refused change.
	Name         string  // Name is the version that the operation adds or selects.
	Value        string  // Value is the base value that is written or read, or "" if there is none.
	// Null reports that the added version is a null version, or that it may be a null version and no response has
	// settled the question.
	Null bool
	// Vanishes reports that an added version is not listed, like a remove in an unversioned bucket.
	Vanishes bool
	Expected []string  // Expected is the content that a conditional change requires.
	Seen     []Version // Seen holds the result of ListVersions or FindVersion.
}

// String formats the operation as one readable line.
func (o *VersionOp) String() string {
	s := fmt.Sprintf("%10.3fms %-6s %s %q", float64(o.Call)/1e6, versionActionNames[o.Action], o.Name, o.Value)
	if o.Null {
		s += " (null)"
	}
	for _, v := range o.Seen {
		s += fmt.Sprintf(" {%s %v null=%t %q %q}", v.Name, v.ID, v.Null, v.Content, v.Meta)
	}
	return s + [...]string{fmt.Sprintf("  until %.3fms", float64(o.Return)/1e6), "  outcome unknown", "  failed"}[o.Outcome]
}

// end returns the latest time at which the operation can have taken effect.
func (o *VersionOp) end() int64 {
	if o.Outcome == Acknowledged {
		return o.Return
	}
	return math.MaxInt64
}

func (o *VersionOp) adds() bool { return o.Action == AddVersion || o.Action == ImportVersion }

func (o *VersionOp) seen(name string) *Version {
	if i := slices.IndexFunc(o.Seen, func(v Version) bool { return v.Name == name }); i >= 0 {
		return &o.Seen[i]
	}
	return nil
}

// Versions checks the guarantees for the versions of every key.
//
// A version that was acknowledged or seen is in every later listing until it is deleted, with all
// of its acknowledged appends and metadata. A failed change is never a version, and a deleted
// version never returns. IDs are stable and follow the order of the writes. There is at most one
// null version. The current content is linearizable, unless versions were imported.
func Versions(h []VersionOp) error {
	byKey := map[string][]*VersionOp{}
	for i := range h {
		byKey[h[i].Key] = append(byKey[h[i].Key], &h[i])
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		c := versionCheck{ops: byKey[key], added: map[string]*VersionOp{}, known: map[string]int64{}, first: map[string]*Version{}}
		if err := c.run(); err != nil {
			lines := []string{err.Error()}
			for _, o := range c.ops {
				lines = append(lines, o.String())
			}
			return &Broken{Promise: "O", Key: key, What: strings.Join(lines, "\n")}
		}
	}
	return nil
}

type versionCheck struct {
	ops   []*VersionOp
	added map[string]*VersionOp // by name
	known map[string]int64      // by name: when the version was first acknowledged or seen
	first map[string]*Version   // by name: the first result that has the version
}

func (c *versionCheck) run() error {
	c.gather()
	for _, o := range c.ops {
		if o.Outcome != Acknowledged || o.Action != ListVersions && o.Action != FindVersion {
			continue
		}
		if err := c.checkResult(o); err != nil {
			return fmt.Errorf("%w: %v", err, o)
		}
	}
	if err := c.checkOrder(); err != nil {
		return err
	}
	return c.checkCurrent()
}

func (c *versionCheck) gather() {
	for _, o := range c.ops {
		if o.adds() {
			c.added[o.Name] = o
		}
	}
	learn := func(name string, at int64) {
		if first, ok := c.known[name]; c.added[name] != nil && (!ok || at < first) {
			c.known[name] = at
		}
	}
	for _, o := range c.ops {
		switch {
		case o.Outcome != Acknowledged:
		case o.adds() && !o.Vanishes, o.Action == ExtendVersion, o.Action == DeleteVersion:
			learn(o.Name, o.Return)
		case o.Action == ReadCurrent:
			learn(o.Value, o.Return)
		}
		if o.Outcome == Acknowledged && o.Expected != nil {
			learn(o.Expected[0], o.Return)
		}
		for i := range o.Seen {
			v := &o.Seen[i]
			if c.first[v.Name] == nil {
				c.first[v.Name] = v
			}
			if a := c.added[v.Name]; a != nil && a.Action == AddVersion { // an unfinished import may come and go
				learn(v.Name, o.Return)
			}
		}
	}
}

// isNull reports whether the version that o adds is, or may be, a null version.
func (c *versionCheck) isNull(o *VersionOp) bool {
	if v := c.first[o.Name]; v != nil {
		return v.Null
	}
	return o.Null
}

func (c *versionCheck) checkResult(r *VersionOp) error {
	nulls := 0
	for i := range r.Seen {
		v := &r.Seen[i]
		if err := c.checkSeen(r, v); err != nil {
			return fmt.Errorf("version %s %w", v.Name, err)
		}
		if v.Null {
			nulls++
		}
		if nulls > 1 || r.seen(v.Name) != v || i > 1 && !v.ID.Less(r.Seen[i-1].ID) {
			return fmt.Errorf("version %s is a second null version, a duplicate or out of order", v.Name)
		}
	}
	for _, a := range c.ops {
		at, known := c.known[a.Name]
		if a.adds() && known && at < r.Call && (r.Action == ListVersions || r.Name == a.Name) && r.seen(a.Name) == nil && !c.mayBeGone(a, r.Return) {
			return fmt.Errorf("version %s is missing", a.Name)
		}
	}
	return nil
}

// mayBeGone reports whether the version that operation a added may have been deleted or replaced by an operation that
// began by the given time.
func (c *versionCheck) mayBeGone(a *VersionOp, by int64) bool {
	return slices.ContainsFunc(c.ops, func(o *VersionOp) bool {
		switch {
		case o == a || o.Outcome == Failed || o.Call > by:
			return false
		case o.Action == DeleteVersion:
			return o.Name == a.Name || o.Name == AnyNull && c.isNull(a)
		}
		return o.Action == AddVersion && c.isNull(a) && c.isNull(o) && o.end() >= a.Call
	})
}

// checkSeen checks one version in the result r. Its errors complete a sentence about the version.
func (c *versionCheck) checkSeen(r *VersionOp, v *Version) error {
	switch a, first := c.added[v.Name], c.first[v.Name]; {
	case a == nil || a.Outcome == Failed || a.Call > r.Return:
		return fmt.Errorf("was not written, or its write was reported to have failed")
	case v.ID != first.ID || v.Null != first.Null:
		return fmt.Errorf("was also seen with ID %v and null=%t", first.ID, first.Null)
	case v.Null && !a.Null:
		return fmt.Errorf("is a null version, although versioning was enabled")
	case v.Content[0] != a.Value:
		return fmt.Errorf("has the wrong content")
	}
	for i, value := range v.Content[1:] {
		wrote := func(o *VersionOp) bool { return o.Action == ExtendVersion && o.Value == value && o.Outcome != Failed }
		if !slices.ContainsFunc(c.ops, wrote) || slices.Contains(v.Content[:i+1], value) {
			return fmt.Errorf("has the append %q twice, or although it failed", value)
		}
	}
	for _, o := range c.ops {
		if o.Outcome == Acknowledged && o.Return < r.Call {
			if what := c.contradicts(o, v); what != "" {
				return fmt.Errorf("%s (%v)", what, o)
			}
		}
	}
	return nil
}

// contradicts returns the reason why a reader cannot see v after o has returned, or "" if it can.
func (c *versionCheck) contradicts(o *VersionOp, v *Version) string {
	at, known := c.known[v.Name]
	switch earlier := o.seen(v.Name); {
	case earlier != nil && !slices.Equal(earlier.Content, v.Content[:min(len(v.Content), len(earlier.Content))]):
		return "has lost content"
	case o.Action == AddVersion && o.Name != v.Name && v.Null && c.isNull(o) && known && at < o.Call:
		return "was replaced by another null version"
	case o.Name != v.Name:
	case o.Action == DeleteVersion:
		return "was deleted"
	case o.Action == ExtendVersion && !slices.Contains(v.Content, o.Value):
		return "lacks an append"
	case o.Action == TagVersion && !slices.ContainsFunc(c.ops, func(t *VersionOp) bool {
		return t.Action == TagVersion && t.Name == v.Name && t.Value == v.Meta && t.Outcome != Failed && t.end() >= o.Call
	}):
		return "has outdated metadata"
	}
	return ""
}

// checkOrder checks that a version has a higher ID than every version that was known before its
// write began.
func (c *versionCheck) checkOrder() error {
	for _, a := range c.ops {
		older, at := c.first[a.Name], c.known[a.Name]
		if a.Action != AddVersion || older == nil {
			continue
		}
		for _, b := range c.ops {
			if newer := c.first[b.Name]; b.Action == AddVersion && newer != nil && at < b.Call && !older.ID.Less(newer.ID) {
				return fmt.Errorf("version %s was written after version %s, but does not have a higher ID", b.Name, a.Name)
			}
		}
	}
	return nil
}
