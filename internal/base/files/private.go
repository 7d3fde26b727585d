package files

// Exposure describes how other users of the machine can access a file.
type Exposure struct {
	// Detail is the permission that grants the access, such as "mode 0644".
	Detail string

	// Fix is a command that removes the access.
	Fix string
}
