package mounter

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/base/files"
)

const (
	// credentialRetention is how long a credential stays on the node after its last mount has ended.
	credentialRetention = 7 * 24 * time.Hour
	// sweepInterval is the time between two searches for unused credentials.
	sweepInterval = time.Hour
)

// credentialDir is the directory with the mounts' credential files.
//
// A mount renews its certificate and replaces the file, but the grant in the VolumeAttachment never changes. A file is
// therefore named after its original content, and outlasts its mount. After a reboot, the next mount thus finds the
// renewed certificate, and works even if the original certificate has expired.
type credentialDir string

// store returns the path of the file for a credential, and creates the file if necessary.
func (d credentialDir) store(credential []byte, now time.Time) (string, error) {
	sum := sha256.Sum256(credential)
	path := filepath.Join(string(d), fmt.Sprintf("%x.credential", sum[:16]))
	err := os.Chtimes(path, now, now)
	if errors.Is(err, fs.ErrNotExist) {
		err = files.OS().WriteSecret(path, credential)
	}
	if err != nil {
		return "", fmt.Errorf("cannot store the mount's credential: %w", err)
	}
	return path, nil
}

// sweep marks the given files as used, and removes the files that have been unused for credentialRetention.
func (d credentialDir) sweep(used []string, now time.Time) error {
	entries, failure := os.ReadDir(string(d))
	for _, entry := range entries {
		path := filepath.Join(string(d), entry.Name())
		info, err := entry.Info()
		switch {
		case err != nil:
		case slices.Contains(used, path):
			err = os.Chtimes(path, now, now)
		case now.Sub(info.ModTime()) > credentialRetention:
			err = os.Remove(path)
		}
		failure = errors.Join(failure, err)
	}
	return failure
}
