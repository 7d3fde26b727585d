// Package focifs opens a Foci file system from a Go program, without FUSE and on any operating
// system.
//
//	fsys, err := focifs.Open(ctx, c, "home", focifs.Options{})
//	defer fsys.Close()
//	err = fsys.WriteFile("notes.txt", []byte("hello"), 0o644)
//	b, err := fs.ReadFile(fsys, "notes.txt")
//
// An [FS] implements [io/fs.FS], and has write operations like those of [os.Root]. It is a mount like
// any other, and may be used together with other FS values and with foci mount.
//
// # Names
//
// A name is a slash-separated path from the root, such as "a/b", and "." is the root. It has no
// leading or trailing slash, and no empty, "." or ".." element. An element has at most 255 bytes.
//
// Package io/fs also requires names to be valid UTF-8, so the methods of its interfaces (Open, Stat,
// Lstat, ReadDir, ReadFile and ReadLink) refuse other names with [io/fs.ErrInvalid]. All other methods
// accept any bytes except NUL. To read a file, directory or link whose name is not UTF-8, use
// [FS.OpenFile] or [FS.Readlink].
//
// Symbolic links never lead out of the file system: an absolute target starts at its root, and ".."
// in the root is the root. With Options.Subdir, that directory is the root.
//
// An FS has no .snapshots directory. To read a snapshot, pass a name from [FS.Snapshots] as Options.Snapshot.
//
// # Consistency
//
// Calls that create, open, change, rename or remove a file see all operations that any mount
// completed earlier, along the whole path. The following may be up to Options.AttrTimeout old:
//
//   - The results of Stat, Lstat, ReadLink, GetXattr and ListXattr.
//   - The data that a read of an open file returns, unless the file is locked.
//
// With Options.MaxStale, every result may be that old. An FS with MaxStale or Snapshot stops serving cached results
// when the cluster has not confirmed the FS's access rights for two lease TTLs.
//
// If the file system has other mounts, removals and renames wait until 1.25 s after [Open], so that
// those mounts can stop trusting their cached names.
//
// A file that was created or written is durable after [File.Close]. Other changes are durable when their
// call returns, except for removals. With Options.WriteBack, all changes are stored in the background, and
// are durable after [File.Sync], [FS.Sync] or [FS.Close]. If the program dies, it loses only its most recent changes.
//
// # Permissions
//
// The client's credential decides whether the file system can be read and written. Modes and owners
// are stored for the users of foci mount, but this package does not enforce them and applies no umask.
//
// POSIX ACLs are the extended attributes "system.posix_acl_access" and "system.posix_acl_default", in the
// encoding of Linux. They are not enforced either, but new files inherit a default ACL, and a file's mode and
// ACL change together. Storing an ACL fails with EOPNOTSUPP while the file system has format 1.
//
// Writing to a file, truncating it or changing its owner removes its setuid bit and its capabilities. The setgid
// bit is removed too if the group may execute the file. Call [FS.Chmod] afterwards to set those bits.
//
// # Errors
//
// An error about a file is an [*io/fs.PathError], or an [*os.LinkError] if it concerns two names. Its
// cause is a [syscall.Errno], so errors.Is(err, fs.ErrNotExist) and errors.Is(err, syscall.EDQUOT)
// work. Other causes are [io/fs.ErrInvalid], [io/fs.ErrClosed] and the error of a context.
//
// While the cluster has no quorum, operations wait. Use [FS.WithContext] to limit the wait.
//
// # Implementation
//
// An FS runs two background goroutines, and one more for each request to the cluster. Close waits for
// them. A File holds its own mutex during the operations that use its offset, and takes the file
// system's mutex under it.
package focifs
