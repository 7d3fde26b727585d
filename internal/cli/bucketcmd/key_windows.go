package bucketcmd

import "os"

// copyOwner does nothing, so that the file keeps its private access control list.
func copyOwner(*os.File, os.FileInfo) error { return nil }
