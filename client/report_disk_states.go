// Code generated from internal/protocol/report/disk_states.go. DO NOT EDIT.

package client

// These are the values of [BackendReport.Disk].
const (
	DiskFailed  = "failed"  // The disk returns errors, or is mounted read-only.
	DiskMissing = "missing" // The disk is not mounted, or the directory is gone.
	DiskEmpty   = "empty"   // The directory is empty, but the node cannot tell that it is on a new disk.
	DiskForeign = "foreign" // The directory holds another backend, or other files.
	DiskDamaged = "damaged" // The backend's own files are damaged.
	DiskBlank   = "blank"   // A new, empty file system is mounted at the backend's mount point.
	DiskEmptied = "emptied" // The disk has returned after its ranges had moved, and the node has deleted the old content.

	DiskReturned = "returned" // The disk has returned after its ranges had moved, and the node is going to delete the old content.
	DiskKept     = "kept"     // DiskKept is like DiskReturned, but something keeps the node from deleting the old content.
)
