package mount

import "github.com/foci-store/foci/internal/protocol/fsformat"

// The mode bits that this file needs.
const (
	modeSetuid    = 0o4000
	modeSticky    = 0o1000
	modeGroupExec = 0o010
)

// CapabilityXattr is the extended attribute that holds the capabilities of a program file.
const CapabilityXattr = "security.capability"

// User is the user on whose behalf a call removes or renames a name.
type User interface {
	// MayRemove reports whether the user may remove a file from a sticky directory, given the owners of both.
	MayRemove(dirOwner, fileOwner uint32) bool
}

// ActAs makes the call enforce the sticky bit. The kernel's own check uses cached inodes, and another mount may
// have changed their owners or put another file under the name.
func (c *Call) ActAs(u User) { c.user = u }

func (c *Call) checkSticky(dir *node, at place) {
	if c.user != nil && at.exists() && dir.Mode&modeSticky != 0 {
		c.require(c.user.MayRemove(dir.UID, c.leaseTarget(at.Ino).UID), EPERM)
	}
}

// Unprivileged makes a write, a truncation or a change of owner also remove the file's setuid bit, its setgid bit
// and its capabilities. As on Linux, the setgid bit stays if the group may not execute the file.
func (c *Call) Unprivileged() { c.unprivileged = true }

func (c *Call) dropPrivileges(n *node) {
	if !c.unprivileged || n.ino.IsDir() {
		return
	}
	if n.Mode &^= modeSetuid; n.Mode&modeGroupExec != 0 {
		n.Mode &^= fsformat.ModeSetgid
	}
	if key := c.xattrKey(n.ino, CapabilityXattr); n.page.Get(key) != "" {
		c.m.journal.setRow(n.page, key, "")
	}
}
