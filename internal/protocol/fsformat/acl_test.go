package fsformat

import (
	"slices"
	"testing"
)

func aclOfTags(tags ...ACLTag) string {
	var acl ACL
	for _, tag := range tags {
		acl = append(acl, ACLEntry{Tag: tag, Perm: 5, ID: 7})
	}
	return string(acl.Encode())
}

func TestParseACL(t *testing.T) {
	const owner, user, group, named, mask, other = ACLOwner, ACLUser, ACLOwningGroup, ACLGroup, ACLMask, ACLOther
	withUsers := func(n int) string {
		return aclOfTags(slices.Concat([]ACLTag{owner}, slices.Repeat([]ACLTag{user}, n), []ACLTag{group, mask, other})...)
	}
	minimal := aclOfTags(owner, group, other)
	for name, c := range map[string]struct {
		value string
		valid bool
	}{
		"minimal":            {minimal, true},
		"only a mask":        {aclOfTags(owner, group, mask, other), true},
		"largest":            {withUsers(507), true},
		"too large":          {withUsers(508), false},
		"no mask":            {aclOfTags(owner, group, named, other), false},
		"no owner":           {aclOfTags(group, mask, other), false},
		"two masks":          {aclOfTags(owner, group, mask, mask, other), false},
		"wrong order":        {aclOfTags(owner, group, user, mask, other), false},
		"unknown tag":        {aclOfTags(owner, 3, group, mask, other), false},
		"truncated":          {minimal[:len(minimal)-1], false},
		"unknown version":    {"\x03" + minimal[1:], false},
		"unknown permission": {minimal[:6] + "\x08" + minimal[7:], false},
		"user without an ID": {withUsers(1)[:16] + "\xff\xff\xff\xff" + withUsers(1)[20:], false},
	} {
		if _, ok := ParseACL(c.value); ok != c.valid {
			t.Errorf("%s: valid is %v, want %v", name, ok, c.valid)
		}
		p := sampleDirectory()
		p.Set(Root.RowKey(XattrRow)+DefaultACL, EncodeXattr([]byte(c.value)))
		if _, err := DecodePage(p.ID, p.Encode()); (err == nil) != c.valid {
			t.Errorf("%s: decoding a page with the ACL returned %v", name, err)
		}
	}
}

func TestSafeMode(t *testing.T) {
	const uid, gid, another = 1, 2, 3
	for name, c := range map[string]struct {
		named              ACLEntry
		group, mask, other uint16
		want               uint32
	}{
		"a user with more rights":      {ACLEntry{ACLUser, 6, another}, 0, 6, 0, 0o600},
		"a user with fewer rights":     {ACLEntry{ACLUser, 4, another}, 6, 6, 6, 0o644},
		"a group with more rights":     {ACLEntry{ACLGroup, 7, another}, 5, 7, 1, 0o651},
		"a group with fewer rights":    {ACLEntry{ACLGroup, 0, another}, 6, 6, 4, 0o660},
		"a mask that limits a user":    {ACLEntry{ACLUser, 6, another}, 6, 4, 6, 0o644},
		"a mask that limits a group":   {ACLEntry{ACLGroup, 6, another}, 6, 4, 6, 0o644},
		"an entry of the owner":        {ACLEntry{ACLUser, 0, uid}, 4, 4, 4, 0o644},
		"an entry of the owning group": {ACLEntry{ACLGroup, 0, gid}, 4, 4, 4, 0o644},
	} {
		acl := ACL{{ACLOwner, 6, 0}, c.named, {ACLOwningGroup, c.group, 0}, {ACLMask, c.mask, 0}, {ACLOther, c.other, 0}}
		slices.SortFunc(acl, func(a, b ACLEntry) int { return int(a.Tag) - int(b.Tag) })
		if got := acl.SafeMode(uid, gid); got != c.want {
			t.Errorf("%s: got %o, want %o", name, got, c.want)
		}
	}
}

func FuzzParseACL(f *testing.F) {
	f.Add(aclOfTags(ACLOwner, ACLUser, ACLOwningGroup, ACLGroup, ACLMask, ACLOther), uint32(0o2640))
	f.Fuzz(func(t *testing.T, value string, mode uint32) {
		acl, _ := ParseACL(value)
		if acl == nil {
			return
		}
		acl.SetMode(mode)
		if again, _ := ParseACL(string(acl.Encode())); !slices.Equal(again, acl) || again.Mode() != mode&0o777 {
			t.Fatalf("%v with the mode %o was decoded as %v", acl, mode, again)
		}
	})
}
