//go:build !linux || race

package nowait

import "errors"

const supported = false

func rawRead(uintptr, []byte) (int, error)          { return 0, errors.ErrUnsupported }
func rawWrite(uintptr, [][]byte) (int, error)       { return 0, errors.ErrUnsupported }
func rawReadAt(uintptr, []byte, int64) (int, error) { return 0, errors.ErrUnsupported }
func cached(uintptr, int64, int) bool               { return false }
