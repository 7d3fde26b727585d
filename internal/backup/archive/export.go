package archive

// Export is the definition of a bucket that shows the files of a file system.
type Export struct {
	FileSystem   string `json:"file_system"`
	FileSystemID string `json:"file_system_id"` // FileSystemID is the ID in the superblock, in hexadecimal.
	Directory    string `json:"directory"`
	UID          uint32 `json:"uid"`
	GID          uint32 `json:"gid"`
}
