package datadir

import "github.com/foci-store/foci/internal/storage/vfs"

// The formats of a directory, in the order of their introduction. A release refuses a format that it does not know, and
// changes nothing. To change anything that a directory stores, append a format.
//
// Formats 3 to 10 only declare new kinds of data that the directory may hold, so they need no migration.
const (
	formatUnlisted  = iota + 1 // The log has no manifest or length note. [Dir.Migrate] completes its migration.
	_                          // 2 adds the manifest and the length note.
	_                          // 3 adds [identity.KeepHistory].
	_                          // 4 adds versioned records and facts.
	_                          // 5 adds [EncryptedRecords].
	_                          // 6 adds [ShardRecords].
	_                          // 7 adds [LossMarkerRecords].
	formatDiscarded            // The directory has no data; see [Discard].
	_                          // 9 adds compressed records.
	_                          // 10 adds the shards of wide codes.
	formatCurrent              // 11 allows all of the above from the start, and adds [identity.Unlisted].
)

func (id identity) hasKnownFormat() bool {
	return formatUnlisted <= id.Format && id.Format <= formatCurrent
}

// isUnlisted reports whether the log's manifest and length note may not have been written yet.
func (id identity) isUnlisted() bool { return id.Unlisted || id.Format == formatUnlisted }

// raised returns the identity in the current format.
func (id identity) raised() identity {
	id.Unlisted = id.isUnlisted()
	id.Format = formatCurrent
	return id
}

// RaiseFormat durably gives the directory the current format, so that older releases refuse the directory. Call it before
// any other write to the directory, while [Config.WriteRefusal] keeps other writers away. It takes no lock, because fs may
// wait for disk space. A failed call can be repeated.
func (d *Dir) RaiseFormat(fs vfs.FS) error {
	previous := *d.identity.Load()
	if previous.Format == formatCurrent {
		return nil
	}
	id := previous.raised()
	if err := id.write(fs, fs.PathJoin(d.opts.Dir, IdentityFile)); err != nil {
		return err
	}
	d.identity.Store(&id)
	d.log.Info("the directory has a new format, which older releases cannot open", "from", previous.Format, "to", id.Format)
	return nil
}

// RecordKind is a kind of record that needs extra lookups. A backend skips those lookups until it has stored such a record.
type RecordKind uint8

// The kinds of records that the identity file notes.
const (
	EncryptedRecords RecordKind = iota
	ShardRecords                // ShardRecords includes stubs.
	LossMarkerRecords
	RecordKinds // RecordKinds is the number of kinds.
)

// flag returns the field that reports whether the log may hold the given kind of record.
func (id *identity) flag(k RecordKind) *bool {
	return [...]*bool{EncryptedRecords: &id.Encrypted, ShardRecords: &id.Shards, LossMarkerRecords: &id.LossMarkers}[k]
}

// MayHold reports whether the log may hold the given kind of record.
func (d *Dir) MayHold(k RecordKind) bool { return *d.identity.Load().flag(k) }

// NoteKind durably makes [Dir.MayHold] true for a kind of record. Call it before the first such record is written.
func (d *Dir) NoteKind(k RecordKind) error {
	return d.updateIdentity(func(id *identity) error {
		*id.flag(k) = true
		return nil
	})
}
