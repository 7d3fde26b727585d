package client

// FileSystemAccess says whether a session may change the objects of a file system's bucket, and
// which priority its writes have when space is short. The zero value allows no changes.
type FileSystemAccess uint8

// The kinds of access, from the lowest priority to the highest.
const (
	// FileSystemData is for file content. The quota and the disks' reserve apply as in any bucket.
	FileSystemData FileSystemAccess = iota + 1
	// FileSystemAccepted is for file content that the file system has already accepted from an
	// application. It is exempt from the quota, and may use a quarter of each disk's reserve.
	FileSystemAccepted
	// FileSystemMetadata is for the writes that the file system needs in order to delete files. It
	// is exempt from the quota, and may use as much of each disk's reserve as a remove.
	FileSystemMetadata
)
