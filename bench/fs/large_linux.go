package main

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

// mebibyte is the size of each read and write call on the large file.
const mebibyte = 1 << 20

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}

// throughput runs a transfer of the large file and returns its speed in MB/s.
func (s *server) throughput(transfer func() error) (float64, error) {
	began := time.Now()
	err := transfer()
	return float64(s.scaled(largeMiB)) * mebibyte / 1e6 / time.Since(began).Seconds(), err
}

// createLarge writes and fsyncs the large file. Each MiB starts with its number.
func (s *server) createLarge(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	buf := randomBytes(mebibyte)
	_, err = s.rate(s.scaled(largeMiB), func(i int) error {
		binary.BigEndian.PutUint64(buf, uint64(i))
		_, err := f.Write(buf)
		return err
	})
	return errors.Join(err, f.Sync(), f.Close())
}

func writeLarge(s *server) (float64, error) {
	return s.throughput(func() error { return s.createLarge(s.path("mnt/large")) })
}

func readLarge(s *server) (float64, error) {
	if _, err := s.once("write", writeLarge); err != nil {
		return 0, err
	}
	if err := s.remount(); err != nil {
		return 0, err
	}
	return s.throughput(func() error {
		f, err := os.Open(s.path("mnt/large"))
		if err != nil {
			return err
		}
		buf := make([]byte, mebibyte)
		_, err = s.rate(s.scaled(largeMiB), func(i int) error {
			_, err := io.ReadFull(f, buf)
			if err == nil && binary.BigEndian.Uint64(buf) != uint64(i) {
				err = fmt.Errorf("MiB %d of the large file has the wrong content", i)
			}
			return err
		})
		return errors.Join(err, f.Close())
	})
}

// putLarge uploads a local file that is in the page cache.
func putLarge(s *server) (float64, error) {
	if err := s.createLarge(s.path("large")); err != nil {
		return 0, err
	}
	return s.throughput(func() error {
		_, err := output(s.command(s.foci, "put", "objects/large", s.path("large")))
		return err
	})
}

// getLarge downloads the object to the null device.
func getLarge(s *server) (float64, error) {
	if _, err := s.once("write object", putLarge); err != nil {
		return 0, err
	}
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return 0, err
	}
	defer null.Close()
	return s.throughput(func() error {
		cmd := s.command(s.foci, "get", "objects/large")
		cmd.Stdout = null
		_, err := output(cmd)
		return err
	})
}
