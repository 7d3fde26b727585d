//go:build !linux

package lab

import (
	"errors"
	"os"
	"syscall"
)

// The lab needs Linux. On other systems its tests skip before they reach these functions.

func newNamespaces() *syscall.SysProcAttr { return nil }
func enterNetwork(*os.File) error         { return errors.ErrUnsupported }
func makeMountsPrivate() error            { return errors.ErrUnsupported }
func mount(_, _, _ string) error          { return errors.ErrUnsupported }
func unmount(string) error                { return errors.ErrUnsupported }
