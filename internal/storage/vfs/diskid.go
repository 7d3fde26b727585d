package vfs

import (
	"fmt"
	"hash/fnv"
	"os"
	"sync"
)

// machineID identifies the running kernel. Containers on one machine have different host names, but
// share the boot ID and the device numbers.
var machineID = sync.OnceValue(func() string {
	if id, err := os.ReadFile("/proc/sys/kernel/random/boot_id"); err == nil {
		return string(id)
	}
	name, _ := os.Hostname() // Without a name, the disks of different machines may get the same ID, and their space is underestimated.
	return name
})

// HardwareID returns a number that is equal for equal names on one machine, until that machine restarts.
func HardwareID(name string) uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, machineID(), name)
	return h.Sum64()
}

// DiskID returns a number that is equal for the directories of one file system, subvolume or dataset, also in different
// processes. The number may change when the machine restarts. Package hardware finds the physical disks.
func DiskID(fs FS, dir string) (uint64, error) {
	info, err := fs.Stat(dir)
	if err != nil {
		return 0, err
	}
	h := fnv.New64a()
	fmt.Fprint(h, machineID(), info.DeviceID())
	return h.Sum64(), nil
}
