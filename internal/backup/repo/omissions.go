package repo

import (
	"maps"
	"slices"

	"github.com/foci-store/foci/internal/backup/archive"
)

// SetOmissions records the data that a finished backup lacks. Call it after the manifest has its final description.
func (m *Manifest) SetOmissions(all []archive.Omission) {
	maps.DeleteFunc(m.Volumes, func(bucket string, _ Volume) bool { return m.FileSystem(bucket) == nil })
	m.Omissions, m.Incomplete = all, len(all) > 0
}

// deriveOmissions fills in the omissions of an old backup, which has no such list. If that backup lacks only entire file
// systems, it has an empty volume for each of them. An incomplete backup with neither a list nor such a volume may lack
// anything.
func (m *Manifest) deriveOmissions() {
	for _, bucket := range slices.Sorted(maps.Keys(m.Volumes)) {
		if m.Incomplete && m.FileSystem(bucket) == nil {
			m.Omissions = append(m.Omissions, archive.Omission{FileSystem: bucket, Text: "file system " + bucket + " is not in the backup"})
		}
	}
}

// replaces reports whether a later backup of a series can replace an earlier backup. The later backup must have
// everything that removing the earlier backup would lose. An incomplete backup qualifies only if the earlier backup
// lacks the same data.
func (m *Manifest) replaces(earlier *Manifest) bool {
	return m.SameSeries(earlier) && m.lacksNoMoreThan(earlier)
}

// lacksNoMoreThan reports whether everything that this backup omits is missing from the earlier backup too.
func (m *Manifest) lacksNoMoreThan(earlier *Manifest) bool {
	for _, o := range m.Omissions {
		absent := o.FileSystem != "" && earlier.FileSystem(o.FileSystem) == nil
		// An old backup has no names in its omissions.
		isSame := func(e archive.Omission) bool { return e.FileSystem == o.FileSystem && e.Text == o.Text }
		if !absent && !slices.ContainsFunc(earlier.Omissions, isSame) {
			return false
		}
	}
	return !m.Incomplete || len(m.Omissions) > 0
}
