//go:build !linux || race

package nowait

import "errors"

const supported = false

func rawRead(uintptr, []byte) (int, error)    { return 0, errors.ErrUnsupported }
func rawWrite(uintptr, [][]byte) (int, error) { return 0, errors.ErrUnsupported }
