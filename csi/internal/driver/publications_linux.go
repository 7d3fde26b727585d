package driver

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/protobuf/proto"

	"github.com/foci-store/foci/internal/base/files"
)

const publicationSuffix = ".request"

// Publications is the directory that stores the kubelet's request for each published volume, so that a repair can
// repeat the request. A request has its credential only in encrypted form. A file alone never causes a mount: its
// target must have a dead mount.
type Publications string

func (d Publications) path(target string) string {
	sum := sha256.Sum256([]byte(target))
	return filepath.Join(string(d), fmt.Sprintf("%x%s", sum[:16], publicationSuffix))
}

// save stores a request under its resolved target path.
func (d Publications) save(target string, q *csi.NodePublishVolumeRequest) error {
	q = proto.CloneOf(q)
	q.TargetPath = target
	data, err := proto.Marshal(q)
	if err == nil {
		err = os.MkdirAll(string(d), 0o700)
	}
	if err == nil {
		err = files.OS().WriteSecret(d.path(target), data)
	}
	if err != nil {
		return fmt.Errorf("cannot record the published volume: %w (check the node's own disk)", err)
	}
	return nil
}

func (d Publications) remove(target string) error {
	if err := os.Remove(d.path(target)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// load returns all requests that it can read, even if it returns an error.
func (d Publications) load() (all []*csi.NodePublishVolumeRequest, failure error) {
	entries, failure := os.ReadDir(string(d))
	if errors.Is(failure, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		path := filepath.Join(string(d), entry.Name())
		if filepath.Ext(path) != publicationSuffix {
			continue
		}
		q := new(csi.NodePublishVolumeRequest)
		data, err := files.ReadFile(files.OS(), path, maxRequest)
		if err == nil {
			err = proto.Unmarshal(data, q)
		}
		if err == nil && d.path(q.TargetPath) != path {
			err = errors.New("the content does not match the name")
		}
		if err == nil {
			all = append(all, q)
		} else if !errors.Is(err, fs.ErrNotExist) {
			failure = errors.Join(failure, fmt.Errorf("cannot read %s: %w (delete the file)", path, err))
		}
	}
	return all, failure
}
