package fsexport

import (
	"errors"
	"os"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func user(perm uint16) fsformat.ACLEntry {
	return fsformat.ACLEntry{Tag: fsformat.ACLUser, ID: reader, Perm: perm}
}

func group(perm uint16) fsformat.ACLEntry {
	return fsformat.ACLEntry{Tag: fsformat.ACLGroup, ID: readers, Perm: perm}
}

func acl(named fsformat.ACLEntry, owningGroup, mask, other uint16) []byte {
	entries := fsformat.ACL{{Tag: fsformat.ACLOwner, Perm: 7}, named, {Tag: fsformat.ACLOwningGroup, Perm: owningGroup}}
	if named.Tag == fsformat.ACLGroup {
		entries[1], entries[2] = entries[2], entries[1]
	}
	return append(entries, fsformat.ACLEntry{Tag: fsformat.ACLMask, Perm: mask}, fsformat.ACLEntry{Tag: fsformat.ACLOther, Perm: other}).Encode()
}

func TestPermissionsOfFiles(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		var listed []string
		for _, c := range []struct {
			key      string
			uid, gid int
			mode     os.FileMode
			acl      []byte
			readable bool
		}{
			{"a-other", owner, owner, 0o004, nil, true},
			{"b-private", owner, owner, 0o770, nil, false},
			{"c-owner", reader, owner, 0o400, nil, true},
			{"d-owner-excluded", reader, readers, 0o044, nil, false},
			{"e-group", owner, readers, 0o040, nil, true},
			{"f-group-excluded", owner, readers, 0o404, nil, false},
			{"g-named-user", owner, owner, 0, acl(user(4), 0, 4, 0), true},
			{"h-named-user-excluded", owner, readers, 0, acl(user(0), 4, 4, 4), false},
			{"i-masked", owner, owner, 0, acl(user(4), 0, 1, 4), false},
			{"j-named-group", owner, readers, 0, acl(group(4), 0, 4, 0), true},
			{"k-named-group-excluded", owner, owner, 0, acl(group(0), 4, 4, 4), false},
			{"l-mask-is-not-the-group", owner, readers, 0, acl(fsformat.ACLEntry{Tag: fsformat.ACLUser, ID: 7, Perm: 4}, 0, 4, 0), false},
		} {
			r.write(c.key)
			r.must(errors.Join(r.mount.Chown("pub/"+c.key, c.uid, c.gid), r.mount.Chmod("pub/"+c.key, c.mode)))
			if c.acl != nil {
				r.must(r.mount.SetXattr("pub/"+c.key, fsformat.AccessACL, c.acl))
			}
			want := denied
			if c.readable {
				want, listed = c.key, append(listed, c.key)
			}
			r.wantGets(map[string]string{c.key: want})
		}
		r.wantList(ListOptions{}, listed...)
	})
}

func TestPermissionsOfDirectories(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.write("top", "search/file", "search/open/file", "read/file", "closed/open/file")
		r.must(errors.Join(r.mount.Chmod("pub/search", 0o711), r.mount.Chmod("pub/read", 0o744)))
		r.must(r.mount.SetXattr("pub/closed", fsformat.AccessACL, acl(user(0), 5, 5, 5)))
		r.wantGets(map[string]string{"search/file": "search/file", "read/file": denied, "closed/open/file": denied, "closed/nothing": denied})
		r.wantList(ListOptions{}, "top")
		r.wantList(ListOptions{Delimiter: "/"}, "top")
		r.wantList(ListOptions{Prefix: "search/"})
		r.wantList(ListOptions{Prefix: "closed/open/"})
		r.wantList(ListOptions{Prefix: "search/open/"}, "search/open/file")

		// The export's directory and its ancestors count too, and a change applies at once.
		for _, dir := range []string{"pub", "."} {
			r.must(r.mount.Chmod(dir, 0o750))
			r.wantGets(map[string]string{"top": denied})
			if _, err := r.pool.List(t.Context(), r.export, ListOptions{}); foci.KindOf(err) != foci.Denied {
				t.Errorf("a listing while %s is private: %v", dir, err)
			}
			r.must(r.mount.Chmod(dir, 0o755))
		}
		r.export.UID = 0
		r.wantGets(map[string]string{"read/file": "read/file", "closed/open/file": "closed/open/file"})
	})
}
