// Package filesystems upgrades the file systems that earlier releases have stored, or that a restore has brought back.
//
// [Upgrade] converts one file system, and [Migrator.Run] does so for all file systems in the background. A full disk can
// delay an upgrade for any time, so mounts, checks and backups must keep working with format 1.
//
// The package starts no goroutines of its own, and has no locks.
package filesystems
