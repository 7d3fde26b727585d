package focifs

import "time"

// Snapshot describes a snapshot of a file system.
type Snapshot struct {
	Name string    // Name is the value for Options.Snapshot.
	Time time.Time // Time is when the snapshot was taken.
}

// Snapshots lists the snapshots, oldest first. With Options.Subdir, it leaves out the snapshots that are older than
// the directory.
func (f *FS) Snapshots() ([]Snapshot, error) {
	stored, err := f.volume.Snapshots(f.ctx)
	var list []Snapshot
	for _, s := range stored {
		list = append(list, Snapshot{Name: s.Name, Time: time.Unix(0, s.Time)})
	}
	return list, pathError("snapshots", ".", err)
}
