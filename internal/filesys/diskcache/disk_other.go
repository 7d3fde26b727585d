//go:build !linux

package diskcache

import (
	"runtime"

	"github.com/foci-store/foci"
)

func newDisk(string, int64) (disk, error) {
	return nil, &foci.Error{Kind: foci.Invalid, Msg: "the disk cache needs Linux, and this system is " + runtime.GOOS, Fix: "leave the option out"}
}
