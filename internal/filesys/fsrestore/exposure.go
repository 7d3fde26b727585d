package fsrestore

import (
	"fmt"
	"path"
	"slices"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Most files are readable by everybody, and rely on a directory to keep other users out. If that directory's
// permissions have been widened, or another user has recreated the directory, restoring such a file would make it
// readable by those users. A place in the target is *exposed* if the target's directories let in users who could not
// reach that place in the source. Only files and directories that are private to their owner are restored into an
// exposed place.

// The permissions that let the group and the other users list or enter a directory.
const (
	groupEntry = 0o050
	otherEntry = 0o005
)

func isOwnerOnly(a *mount.Attr) bool { return a.Mode&0o077 == 0 }

// admitsMore reports whether a directory of the target might grant access to a user who had no access to a saved
// directory.
func admitsMore(found, saved *mount.Attr) bool {
	allowed := saved.Mode
	if acl, _ := fsformat.ParseACL(saved.ACL); acl != nil && found.ACL != saved.ACL {
		allowed = acl.SafeMode(saved.UID, saved.GID)
	}
	sameGroup := found.GID == saved.GID && (found.ACL == "" || found.ACL == saved.ACL)
	switch {
	case allowed&(groupEntry|otherEntry) == groupEntry|otherEntry && (saved.ACL == "" || found.ACL != saved.ACL):
		return false
	case found.UID != saved.UID && found.UID != 0: // Root could enter the saved directory in any case.
		return true
	case sameGroup:
		return found.Mode&(groupEntry|otherEntry)&^allowed != 0
	}
	return found.Mode&(groupEntry|otherEntry) != 0
}

// exposureIn returns [item.exposure] for the entries of an existing directory.
func exposureIn(dir item, found *mount.Attr) string {
	switch {
	case admitsMore(found, &dir.saved):
		return dir.path
	case isOwnerOnly(found):
		return ""
	}
	return dir.exposure
}

// exposureBelow returns [item.exposure] for ToPath, given the target's directories from the root to its parent.
func (r *Restore) exposureBelow(parents []mount.Attr) (exposure string) {
	savedNames, saved := split(r.Path), r.saved[:len(r.saved)-1]
	for i := range saved {
		if !slices.ContainsFunc(parents, func(p mount.Attr) bool { return !admitsMore(&p, &saved[i]) }) {
			exposure = path.Join(append([]string{"."}, savedNames[:i]...)...)
		} else if r.isCommon(i) && isOwnerOnly(&parents[i]) && !admitsMore(&parents[i], &saved[i]) {
			exposure = ""
		}
	}
	for i := range parents {
		if !r.isCommon(i) && isOwnerOnly(&parents[i]) { // By choosing this directory, the user has accepted its owner.
			return ""
		}
	}
	return exposure
}

// isCommon reports whether the directory at a depth is a parent of both Path and ToPath. The root has the depth 0.
func (r *Restore) isCommon(depth int) bool {
	savedNames := split(r.Path)
	return depth < len(savedNames) && depth < len(r.names) && slices.Equal(savedNames[:depth], r.names[:depth])
}

// exposedError is the reason why a name is not restored into an exposed place.
type exposedError struct{ dir string }

func (e exposedError) Error() string {
	return fmt.Sprintf("more users could reach it than in the backup, where the directory %.200q protected it: "+
		"give that directory its former owner and permissions, or restore into a new directory with --as", e.dir)
}

// refuseExposure returns an error if restoring a name would expose it to more users.
func refuseExposure(it item) error {
	if it.exposure == "" || isOwnerOnly(&it.saved) {
		return nil
	}
	return exposedError{it.exposure}
}
