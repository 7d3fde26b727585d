package process

import (
	"errors"
	"os"
	"syscall"
)

// FillDisk creates the file ballast and grows it until the disk is full.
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
