package fsformat

import "strings"

// A notice is a value of the freeze object that announces a freeze, so that slow mounts can store their changes while
// the other mounts keep working. A notice has Thawed set, so it does not stop changes.

// noticeBit marks the [Freeze.Seq] of a notice. The other bits are the number of the announced freeze.
const noticeBit = 1 << 31

// Notice returns the notice that announces the freeze.
func (f Freeze) Notice() Freeze { return Freeze{Owner: f.Owner, Seq: f.Seq | noticeBit, Thawed: true} }

// IsNotice reports whether the value announces a freeze.
func (f Freeze) IsNotice() bool { return f.Thawed && f.Seq&noticeBit != 0 }

// AnnouncedID returns the ID of the freeze that a notice announces. For any other value, it returns [Freeze.ID].
func (f Freeze) AnnouncedID() uint64 { return f.ID() &^ noticeBit }

// IsMount reports whether the session serves programs, whose changes and locks a recovery would discard. The other
// sessions belong to commands and nodes. Instead of a path, they store their purpose, such as "(foci backup)".
func (s *Session) IsMount() bool {
	return !strings.HasPrefix(s.Path, "(") || !strings.HasSuffix(s.Path, ")")
}
