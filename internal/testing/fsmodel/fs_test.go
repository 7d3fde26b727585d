package fsmodel

import (
	"slices"
	"testing"
)

const (
	outer Ino = iota + 2
	inner
	empty
	file
	unused
)

// tree returns /outer/inner, /empty and /file.
func tree(t *testing.T) *FS {
	t.Helper()
	fs, dir := New(0o755, 0, 0, 1), NewInode{Mode: ModeDir | 0o755}
	succeed(t, fs.Create(Root, "outer", outer, dir, 2))
	succeed(t, fs.Create(outer, "inner", inner, dir, 2))
	succeed(t, fs.Create(Root, "empty", empty, dir, 2))
	succeed(t, fs.Create(Root, "file", file, NewInode{Mode: ModeRegular | 0o644}, 2))
	return fs
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestFailuresChangeNothing(t *testing.T) {
	before := tree(t)
	fs := before.Clone()
	rename := func(fromDir Ino, from string, toDir Ino, to string, flags uint32) error {
		_, _, err := fs.Rename(fromDir, from, toDir, to, flags, 3)
		return err
	}
	for name, c := range map[string]struct{ got, want error }{
		"create over a name":        {fs.Create(Root, "file", unused, NewInode{}, 3), EEXIST},
		"create in a file":          {fs.Create(file, "x", unused, NewInode{}, 3), ENOTDIR},
		"create with a used number": {fs.Create(Root, "x", file, NewInode{}, 3), EINVAL},
		"create with a long name":   {fs.Create(Root, string(make([]byte, 256)), unused, NewInode{}, 3), ENAMETOOLONG},
		"link a directory":          {fs.Link(empty, Root, "x", 3), EPERM},
		"unlink a directory":        {fs.Unlink(Root, "empty", 3), EISDIR},
		"rmdir a file":              {fs.Rmdir(Root, "file", 3), ENOTDIR},
		"rmdir a full directory":    {fs.Rmdir(Root, "outer", 3), ENOTEMPTY},
		"move below itself":         {rename(Root, "outer", inner, "x", 0), EINVAL},
		"exchange with an ancestor": {rename(outer, "inner", Root, "outer", Exchange), EINVAL},
		"replace an ancestor":       {rename(outer, "inner", Root, "outer", 0), ENOTEMPTY},
		"replace a directory":       {rename(Root, "file", Root, "empty", 0), EISDIR},
		"replace a file":            {rename(Root, "empty", Root, "file", 0), ENOTDIR},
		"replace with NOREPLACE":    {rename(Root, "outer", Root, "empty", NoReplace), EEXIST},
		"exchange with nothing":     {rename(Root, "file", Root, "x", Exchange), ENOENT},
		"replace a missing xattr":   {fs.SetXattr(file, "user.a", "", XattrReplace, 3), ENODATA},
		"punch without KEEP_SIZE":   {fs.Fallocate(file, PunchHole, 0, 1, 3), EOPNOTSUPP},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
	if changed := fs.Changed(before); changed != nil {
		t.Errorf("failed operations changed inodes %v", changed)
	}
}

func TestLinkCounts(t *testing.T) {
	fs := tree(t)
	succeed(t, fs.Link(file, outer, "second", 3))
	_, _, err := fs.Rename(outer, "inner", Root, "empty", 0, 4)
	succeed(t, err)
	_, _, err = fs.Rename(Root, "empty", outer, "second", Exchange, 5)
	succeed(t, err)
	succeed(t, fs.Unlink(Root, "file", 6))
	for ino, want := range map[Ino]uint32{Root: 3, outer: 3, inner: 2, empty: 0, file: 1} {
		if got := fs.Inode(ino).Nlink; got != want {
			t.Errorf("inode %d has %d links, want %d", ino, got, want)
		}
	}
	if got := fs.Inode(inner).Parent; got != outer {
		t.Errorf("the exchanged directory has parent %d, want %d", got, outer)
	}
	if err := fs.Create(empty, "x", unused, NewInode{}, 7); err != ENOENT {
		t.Errorf("create in a removed directory: got %v, want ENOENT", err)
	}
}

func TestContentOfAClone(t *testing.T) {
	fs := tree(t)
	_, err := fs.Write(file, 2, []byte("abcd"), 3)
	succeed(t, err)
	old := fs.Clone()
	succeed(t, fs.Fallocate(file, PunchHole|KeepSize, 3, 1, 4))
	succeed(t, fs.SetAttr(file, AttrChange{Size: new(int64(5))}, 5))
	_, err = fs.Write(file, AtEnd, []byte("z"), 6)
	succeed(t, err)
	for state, want := range map[*FS]string{old: "\x00abcd", fs: "\x00a\x00cz"} {
		if got, err := state.Read(file, 1, 100); err != nil || string(got) != want {
			t.Errorf("read %q, %v; want %q", got, err, want)
		}
	}
}

func TestLocks(t *testing.T) {
	fs := tree(t)
	succeed(t, fs.SetLock(file, Lock{Host: 1, End: 9, Type: WriteLock}))
	succeed(t, fs.SetLock(file, Lock{Host: 1, Start: 4, End: 5, Type: ReadLock}))
	var free []uint64
	for i := range uint64(11) {
		if fs.Conflicts(file, Lock{Host: 2, Start: i, End: i, Type: ReadLock}) == nil {
			free = append(free, i)
		}
	}
	if want := []uint64{4, 5, 10}; !slices.Equal(free, want) {
		t.Errorf("bytes %v can be locked for reading, want %v", free, want)
	}
	succeed(t, fs.SetLock(file, Lock{Host: 2, End: 9, Type: WriteLock, Flock: true}))
	exclusive := Lock{Host: 2, Start: 4, End: 4, Type: WriteLock}
	if err := fs.SetLock(file, exclusive); err != EAGAIN {
		t.Errorf("a conflicting lock: got %v, want EAGAIN", err)
	}
	fs.DropLocks(1)
	succeed(t, fs.SetLock(file, exclusive))
}
