package fsformat

import (
	"encoding/binary"
	"math"
	"slices"
)

// The extended attributes that hold POSIX access control lists. They exist only in format 2.
const (
	AccessACL  = "system.posix_acl_access"  // AccessACL decides who may use the inode.
	DefaultACL = "system.posix_acl_default" // DefaultACL is inherited by the new inodes in a directory.
)

// IsACL reports whether an extended attribute holds an ACL.
func IsACL(name string) bool { return name == AccessACL || name == DefaultACL }

// An ACL is encoded as on Linux: a version, followed by entries of a fixed size, all in little-endian order.
const (
	aclHeader    = "\x02\x00\x00\x00"
	aclEntrySize = 8
	// MaxACL is the size of the largest encoded ACL. The kernel reads at most one memory page from a mount.
	MaxACL = 4096
)

// ACLTag says to whom an entry applies.
type ACLTag uint16

// The tags, in the order in which they appear in an ACL.
const (
	ACLOwner ACLTag = 1 << iota
	ACLUser
	ACLOwningGroup
	ACLGroup
	ACLMask // ACLMask limits the permissions of all entries except ACLOwner and ACLOther.
	ACLOther

	aclRequired = ACLOwner | ACLOwningGroup | ACLOther
	aclNamed    = ACLUser | ACLGroup
)

// noID is the encoded ID of an entry that names no user or group.
const noID = math.MaxUint32

// ACLEntry is one entry of an ACL.
type ACLEntry struct {
	Tag  ACLTag
	Perm uint16 // Perm has the bits 4 (read), 2 (write) and 1 (execute).
	ID   uint32 // ID is used only by ACLUser and ACLGroup.
}

// ACL is a POSIX access control list. An empty list stands for no ACL.
type ACL []ACLEntry

// UnknownACLVersion reports whether a value starts with a version that [ParseACL] does not know.
func UnknownACLVersion(value string) bool {
	return len(value) >= len(aclHeader) && value[:len(aclHeader)] != aclHeader
}

// ParseACL decodes the value of an extended attribute, and reports whether the ACL is valid. Like Linux, ParseACL
// accepts IDs that are unsorted or repeated.
func ParseACL(value string) (acl ACL, ok bool) {
	if value == "" || value == aclHeader {
		return nil, true
	}
	if len(value) > MaxACL || len(value)%aclEntrySize != len(aclHeader) || UnknownACLVersion(value) {
		return nil, false
	}
	var seen, previous ACLTag
	acl = make(ACL, 0, len(value)/aclEntrySize)
	for b := range slices.Chunk([]byte(value[len(aclHeader):]), aclEntrySize) {
		e := ACLEntry{Tag: ACLTag(binary.LittleEndian.Uint16(b)), Perm: binary.LittleEndian.Uint16(b[2:])}
		valid := false
		switch e.Tag {
		case ACLUser, ACLGroup:
			e.ID = binary.LittleEndian.Uint32(b[4:])
			valid = e.Tag >= previous && e.ID != noID
		case ACLOwner, ACLOwningGroup, ACLMask, ACLOther:
			valid = e.Tag > previous
		}
		if !valid || e.Perm > 7 {
			return nil, false
		}
		acl, seen, previous = append(acl, e), seen|e.Tag, e.Tag
	}
	if seen&aclRequired != aclRequired || seen&aclNamed != 0 && seen&ACLMask == 0 {
		return nil, false
	}
	return acl, true
}

// Encode returns the value of the extended attribute.
func (a ACL) Encode() []byte {
	b := append(make([]byte, 0, len(aclHeader)+aclEntrySize*len(a)), aclHeader...)
	for _, e := range a {
		if e.Tag&aclNamed == 0 {
			e.ID = noID
		}
		b = binary.LittleEndian.AppendUint16(b, uint16(e.Tag))
		b = binary.LittleEndian.AppendUint16(b, e.Perm)
		b = binary.LittleEndian.AppendUint32(b, e.ID)
	}
	return b
}

// Extended reports whether a valid ACL has entries that a mode cannot express.
func (a ACL) Extended() bool { return len(a) > 3 }

// modeEntries returns the entries that correspond to the three digits of a mode. The group's digit corresponds to the
// mask, or to the owning group if there is no mask. In a valid ACL, that entry is the last but one.
func (a ACL) modeEntries() (owner, group, other *ACLEntry) { return &a[0], &a[len(a)-2], &a[len(a)-1] }

// Mode returns the nine permission bits that correspond to a valid ACL, which must not be empty.
func (a ACL) Mode() uint32 {
	owner, group, other := a.modeEntries()
	return uint32(owner.Perm<<6 | group.Perm<<3 | other.Perm)
}

// SafeMode approximates a valid ACL by nine permission bits, for a program that checks only the mode. The bits grant no
// user more access than the ACL does. uid and gid are the inode's owners. The ACL must not be empty.
func (a ACL) SafeMode(uid, gid uint32) uint32 {
	owner, mask, others := a.modeEntries()
	group, other := mask.Perm, others.Perm
	for _, e := range a {
		switch {
		case e.Tag == ACLOwningGroup:
			group &= e.Perm
		case e.Tag == ACLUser && e.ID != uid: // The user may or may not be in the owning group.
			group &= e.Perm
			other &= e.Perm & mask.Perm
		case e.Tag == ACLGroup && e.ID != gid: // This entry cannot reduce the access of a member of the owning group.
			other &= e.Perm & mask.Perm
		}
	}
	return uint32(owner.Perm<<6 | group<<3 | other)
}

// SetMode changes a valid ACL as chmod does. The ACL must not be empty.
func (a ACL) SetMode(mode uint32) {
	owner, group, other := a.modeEntries()
	owner.Perm, group.Perm, other.Perm = uint16(mode>>6&7), uint16(mode>>3&7), uint16(mode&7)
}

// validXattr reports whether the value of an [XattrRow] is well-formed.
func (r Row) validXattr() bool {
	if r.Value == "" || !IsACL(r.XattrName()) {
		return r.Value != ""
	}
	acl, _ := ParseACL(r.XattrValue())
	return acl != nil
}
