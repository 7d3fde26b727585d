//go:build !linux

package mounting

import (
	"context"
	"io"
	"os"
	"runtime"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/filesys/calltrace"
)

var errUnsupported = &foci.Error{
	Kind: foci.Invalid, Msg: "mounting needs Linux, and this system is " + runtime.GOOS,
	Fix: "mount in a Linux virtual machine, copy objects with foci cp or foci sync, or open a file system with the Go package focifs",
}

// Mount is a running mount. It exists only on Linux.
type Mount struct{}

// CheckMountPoint fails on this system.
func CheckMountPoint(*Config) (string, error) { return "", errUnsupported }

// IsMounted returns false on this system.
func IsMounted(_, _ string) bool { return false }

// Start fails on this system.
func Start(context.Context, *client.Client, Config) (*Mount, error) { return nil, errUnsupported }

// Ready returns the zero value on this system.
func (*Mount) Ready() Ready { return Ready{} }

// Run fails on this system.
func (*Mount) Run(context.Context, <-chan os.Signal) error { return errUnsupported }

// Unmount fails on this system.
func Unmount(context.Context, string, UnmountOptions) (string, error) { return "", errUnsupported }

// Trace fails on this system.
func Trace(context.Context, string, time.Duration, func(), func(*calltrace.Record) error) error {
	return errUnsupported
}

// Warm fails on this system.
func Warm(context.Context, []string, func(error)) (Warmed, error) { return Warmed{}, errUnsupported }

// RunGuard fails on this system.
func RunGuard() error { return errUnsupported }

// Spawn fails on this system.
func Spawn(context.Context, []string, io.Writer) (Ready, error) { return Ready{}, errUnsupported }

// Detach fails on this system.
func Detach(Ready, *os.File) error { return errUnsupported }
