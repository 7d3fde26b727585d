// Package mount tests foci mount, foci umount and the helpers for mount(8) with real processes and
// real mounts. The tests need root and FUSE. They run in a private mount namespace, where they can
// replace /sbin and /dev/fuse without affecting the machine. Package test/fs tests the file system itself.
package mount
