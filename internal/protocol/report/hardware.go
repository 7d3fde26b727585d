package report

// HardwareReport describes the physical disks below a backend's directory.
type HardwareReport struct {
	// Devices lists the physical disks. Backends that have a device in common fail together.
	Devices []Device `json:"devices"`
	// FileSystem is equal for the directories of one file system, subvolume or dataset.
	FileSystem uint64 `json:"file_system,string"`
	// IsPool reports a RAID or a pool, which counts as one disk of unknown redundancy.
	IsPool bool `json:"pool,omitempty"`
	// IsInMemory reports that a reboot destroys the data.
	IsInMemory bool `json:"in_memory,omitempty"`
	// IsOverlay reports an overlay file system, such as a container's own files, which vanish with the container.
	IsOverlay bool `json:"overlay,omitempty"`
	// IsAnonymous reports an anonymous volume, which a container engine creates implicitly and does not reuse for the
	// next container.
	IsAnonymous bool `json:"anonymous_volume,omitempty"`
	// IsUnchecked reports that the physical disks are hidden, as in some containers. Devices then names the file system.
	IsUnchecked bool `json:"unchecked,omitempty"`
}

// Device is a physical disk, a ZFS pool, a loop device or a file system in memory.
type Device struct {
	// ID is equal in all processes of a machine, and differs between machines. It changes at a reboot.
	ID   uint64 `json:"id,string"`
	Name string `json:"name"`
}
