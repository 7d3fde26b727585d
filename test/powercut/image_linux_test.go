package powercut

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	diskSize   = 4 << 30
	pageSize   = 4096
	sectorSize = 512
)

// image is the content of a disk, by page number. A missing page holds zeros. Pages never change, so images share them,
// and a cut copies almost no data.
type image map[int64][]byte

var zeroPage = make([]byte, pageSize)

func (im image) page(number int64) []byte {
	if p, ok := im[number]; ok {
		return p
	}
	return zeroPage
}

func (im image) read(b []byte, offset int64) {
	for len(b) > 0 {
		n := copy(b, im.page(offset / pageSize)[offset%pageSize:])
		b, offset = b[n:], offset+int64(n)
	}
}

// write keeps references to b, so the caller must not change b afterwards.
func (im image) write(b []byte, offset int64) {
	for len(b) > 0 {
		number, n := offset/pageSize, pageSize
		if offset%pageSize == 0 && len(b) >= pageSize {
			im[number] = b[:pageSize]
		} else {
			p := bytes.Clone(im.page(number))
			n = copy(p[offset%pageSize:], b)
			im[number] = p
		}
		b, offset = b[n:], offset+int64(n)
	}
}

// differingSectors returns the number of sectors of im whose content differs between the two images.
func (im image) differingSectors(other image) (n int) {
	for number, p := range im {
		q := other.page(number)
		for at := 0; at < pageSize && &p[0] != &q[0]; at += sectorSize {
			if !bytes.Equal(p[at:at+sectorSize], q[at:at+sectorSize]) {
				n++
			}
		}
	}
	return n
}

func cloneImages(disks map[string]image) map[string]image {
	out := map[string]image{}
	for name, im := range disks {
		out[name] = maps.Clone(im)
	}
	return out
}

// fileSystem is a kind of local file system.
type fileSystem struct {
	options string                // options are the mount options.
	blank   func() (image, error) // blank returns the shared image of an empty file system.
}

var fileSystems = map[string]fileSystem{
	"ext4": {"loop,noatime", formatOnce("mkfs.ext4", "-q", "-b", "4096", "-N", "8192", "-J", "size=8", "-E", "lazy_itable_init=0")},
	// All disks are copies of one image, and XFS refuses a second disk with the same UUID unless nouuid is set.
	"xfs": {"loop,noatime,nouuid", formatOnce("mkfs.xfs", "-q", "-s", "size=512")},
}

func formatOnce(program string, args ...string) func() (image, error) {
	return sync.OnceValues(func() (image, error) {
		f, err := os.CreateTemp("", "foci-blank-")
		if err != nil {
			return nil, err
		}
		defer os.Remove(f.Name())
		defer f.Close()
		if err := f.Truncate(diskSize); err != nil {
			return nil, err
		}
		if err := execute(program, append(args, f.Name())...); err != nil {
			return nil, err
		}
		return readSparse(f)
	})
}

// readSparse returns the pages of a file that are not zero.
func readSparse(f *os.File) (image, error) {
	im, p := image{}, make([]byte, pageSize)
	for offset := int64(0); ; offset += pageSize {
		next, err := f.Seek(offset, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return im, nil
		}
		if err != nil {
			return nil, err
		}
		offset = next - next%pageSize
		if _, err := f.ReadAt(p, offset); err != nil {
			return nil, err
		}
		if !bytes.Equal(p, zeroPage) {
			im.write(bytes.Clone(p), offset)
		}
	}
}
