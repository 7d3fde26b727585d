package process

import (
	"errors"
	"os"
	"syscall"
)

// FillDisk leaves no space on the disk of a file that it makes.
func FillDisk(ballast string) error {
	f, err := os.Create(ballast)
	if err != nil {
		return err
	}
	block := make([]byte, 64<<10)
	for err == nil {
		_, err = f.Write(block)
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = nil
	}
	return errors.Join(err, f.Close())
}
