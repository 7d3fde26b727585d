package repo

import (
	"maps"
	"slices"

	"github.com/foci-store/foci/internal/backup/archive"
)

// Below feature level 4, a manifest has no list of omissions. If a backup lacks only entire file systems, it keeps an empty
// volume for each of them instead, as a draft does for a file system that is not saved yet. Earlier releases ignore such a
// volume. An incomplete backup with neither a list nor such a volume may lack anything.

// SetOmissions records the data that a finished backup lacks. Call it after the manifest has its final description.
func (m *Manifest) SetOmissions(all []archive.Omission) {
	maps.DeleteFunc(m.Volumes, func(bucket string, _ Volume) bool { return m.FileSystem(bucket) == nil })
	m.Incomplete = len(all) > 0
	isOther := func(o archive.Omission) bool { return o.FileSystem == "" || m.FileSystem(o.FileSystem) != nil }
	if len(m.Omissions) > 0 || slices.ContainsFunc(all, isOther) {
		return
	}
	for _, o := range all {
		m.Volumes[o.FileSystem] = NewVolume(o.FileSystem, 1)
	}
}

// deriveOmissions fills in the omissions of a finished backup from its empty volumes.
func (m *Manifest) deriveOmissions() {
	for _, bucket := range slices.Sorted(maps.Keys(m.Volumes)) {
		if m.Incomplete && m.FileSystem(bucket) == nil {
			m.Omissions = append(m.Omissions, archive.Omission{FileSystem: bucket, Text: "file system " + bucket + " is not in the backup"})
		}
	}
}

// replaces reports whether a later backup of a series has everything that would be lost with an earlier backup. An incomplete
// backup qualifies only if the earlier backup lacks the same data.
func (m *Manifest) replaces(earlier *Manifest) bool {
	return m.SameSeries(earlier) && m.lacksNoMoreThan(earlier)
}

// lacksNoMoreThan reports whether another backup lacks all the data that this backup has left out.
func (m *Manifest) lacksNoMoreThan(earlier *Manifest) bool {
	for _, o := range m.Omissions {
		absent := o.FileSystem != "" && earlier.FileSystem(o.FileSystem) == nil
		if !absent && !slices.Contains(earlier.Omissions, o) {
			return false
		}
	}
	return !m.Incomplete || len(m.Omissions) > 0
}
