package diskwatch

import (
	"cmp"
	"encoding/binary"
	"time"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// ProbeFile is the name of the file that is overwritten to test an idle disk. Nothing reads it.
const ProbeFile = "PROBE"

// probe writes and syncs the probe file on request, until the Disk is closed. It ignores errors:
// a disk that returns an error is not hung, and [Disk.Check] learns of the error through the file system.
func (d *Disk) probe() {
	var f vfs.File
	for {
		select {
		case <-d.stop:
			if f != nil {
				_ = f.Close()
			}
			return
		case <-d.probeNow:
		}
		if f == nil {
			var err error
			if f, err = d.openProbe(); err != nil {
				continue
			}
		}
		_ = writeProbe(f)
	}
}

func (d *Disk) openProbe() (vfs.File, error) {
	return d.fs.OpenReadWrite(d.fs.PathJoin(d.cfg.Dir, ProbeFile), "")
}

func writeProbe(f vfs.File) error {
	// The content changes, so that no layer can skip the write.
	_, err := f.WriteAt(binary.LittleEndian.AppendUint64(nil, uint64(time.Now().UnixNano())), 0)
	return cmp.Or(err, f.SyncData())
}
