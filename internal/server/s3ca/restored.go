package s3ca

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/transport/auth"
)

// The S3 clients of a lost cluster trust that cluster's authority, so a confirmed restore brings the authority back. A
// client must never be able to supply an authority in a request. The command therefore leaves a file beside the cluster
// key, and a node commits the file's content and deletes the file.

// maxRestored limits the size of [RestoredFile], in bytes.
const maxRestored = 1 << 20

// RestoredFile returns the path of the file with a restored authority, given the path of the cluster key. The file holds the
// result of [Reseal].
func RestoredFile(keyFile string) string {
	return filepath.Join(filepath.Dir(auth.SuccessionFile(keyFile)), "restored-s3-ca.json")
}

// Reseal decrypts an authority with the former cluster keys, encrypts it again with the key in the next argument, and
// returns the stored form as JSON.
func Reseal(stored *layout.Authority, former []auth.Key, next auth.Key) ([]byte, error) {
	opening, err := auth.FixedKeys(former...).SealingKeys(time.Now())
	if err != nil {
		return nil, err
	}
	sealing, err := auth.FixedKeys(next).SealingKeys(time.Now())
	if err != nil {
		return nil, err
	}
	a, err := Open(stored, opening, nil)
	if err != nil {
		return nil, err
	}
	resealed, err := a.Seal(nil, sealing)
	if err != nil {
		return nil, err
	}
	return json.Marshal(resealed)
}

// LoadRestored reads [RestoredFile]. It returns nil if the file does not exist.
func LoadRestored(path string) (*layout.Authority, error) {
	text, err := files.ReadTextFile(files.OS(), path, maxRestored)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	stored := new(layout.Authority)
	if err == nil {
		err = json.Unmarshal(text, stored)
	}
	if err != nil {
		return nil, &foci.Error{Kind: foci.Invalid, Where: path, Msg: "the restored authority for S3 cannot be read", Err: err, Fix: "delete the file"}
	}
	return stored, nil
}
