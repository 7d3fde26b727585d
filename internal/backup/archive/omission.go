package archive

// Omission describes data of the cluster that a backup lacks.
type Omission struct {
	// FileSystem is the bucket of a file system that is missing or incomplete. It is empty for other data.
	FileSystem string `json:"file_system,omitempty"`
	// Text says what is missing and why. It stays the same from backup to backup while the cause stays the same.
	Text string `json:"text"`
}
