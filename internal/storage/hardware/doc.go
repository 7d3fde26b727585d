// Package hardware identifies the mount, the file system and the physical disks that store a directory. It
// distinguishes three properties of a directory:
//
//   - What is mounted? [Volume.Mount] comes from the mount table. [Keys.Place] uses it to recognize the mount point of an
//     absent disk.
//   - What shares its free space? [Volume.Space] is equal for the subvolumes of a Btrfs file system, and for the datasets of a
//     ZFS pool.
//   - What fails together? [Volume.Devices] lists the physical disks below partitions, LVM, encryption, RAID and Btrfs.
//     Linux does not show the members of a ZFS pool, so the pool stands for them.
//
// The placement planner uses only [vfs.DiskID], so a change in hardware detection never causes data to move.
//
// The package has no goroutines or locks.
package hardware
