package credential

import (
	"os"
	"path/filepath"
)

// These files mark the directory of a local cluster, which foci up creates.
const (
	LocalClusterFile = "cluster.json"
	LocalRunFile     = "up.pid"
)

// MasterKeyFileOf returns the master key file of the local cluster whose directory contains the given node
// directory. It returns "" if there is no such cluster or file.
func MasterKeyFileOf(nodeDir string) string {
	dir, err := filepath.Abs(nodeDir)
	if err != nil {
		return ""
	}
	dir = filepath.Dir(dir)
	for _, name := range []string{LocalClusterFile, LocalRunFile, MasterKeyFile} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err != nil {
			return ""
		}
	}
	return filepath.Join(dir, MasterKeyFile)
}
