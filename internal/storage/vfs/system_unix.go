//go:build unix

package vfs

import pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

// OS is the file system of the machine.
func OS() FS { return pebblevfs.Default }
