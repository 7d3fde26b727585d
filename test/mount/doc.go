// Package mount tests foci mount, foci umount and the helpers for mount(8) with real processes and
// real mounts. The tests need root and FUSE. They run in a private mount namespace, where they can
// replace /sbin and /dev/fuse without affecting the machine. Package test/fs tests the file system itself.
//
// The tests run if FOCI_SYSTEM is set, or if they are selected with -run. Most tests run one at a time, because
// the child process of another test would inherit their open files and keep their mounts busy.
package mount
