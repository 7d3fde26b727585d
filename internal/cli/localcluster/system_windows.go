package localcluster

import (
	"errors"
	"os"
	"syscall"
)

// Nodes do not run on Windows, and foci up and foci down refuse to start there. These
// definitions let cmd/foci compile. Because no lock is ever granted, no cluster can start.

const noFollow = 0

func ownProcessGroup() *syscall.SysProcAttr { return nil }
func terminate(int) error                   { return errors.ErrUnsupported }
func tryLock(*os.File) bool                 { return false }
func lockHolder(string) int                 { return 0 }
