//go:build !linux

package extract

import (
	"errors"
	"io/fs"
	"os"
)

// A file system's extended attributes and device numbers are those of Linux, so other systems cannot restore them.

func setXattr(*os.File, string, string) error { return errors.ErrUnsupported }

func removeXattr(*os.File, string) error { return errors.ErrUnsupported }

func xattrsOf(*os.File) map[string]string { return nil }

func makeSpecial(*os.Root, string, fs.FileMode, uint64) error { return errors.ErrUnsupported }

func skipHole(_ *os.File, offset int64) (int64, bool) { return offset, true }
