package datadir

// RecordKind is a kind of record that older releases cannot read. Such a release would take the record for damage,
// take it for a torn write at the end of the log, or serve ciphertext.
type RecordKind uint8

// The kinds of records that need a higher directory format.
const (
	VersionedRecords RecordKind = iota // VersionedRecords includes facts.
	EncryptedRecords
	ShardRecords // ShardRecords includes stubs.
	PlaceholderRecords
	CompressedRecords
	WideRecords // WideRecords are the shards and stubs of wide codes.
	RecordKinds // RecordKinds is the number of kinds.
)

// flag returns the field that reports whether the log may hold the given kind of record.
func (id *identity) flag(k RecordKind) *bool {
	return [...]*bool{
		VersionedRecords: &id.Versions, EncryptedRecords: &id.Encrypted, ShardRecords: &id.Shards, PlaceholderRecords: &id.Placeholders,
		CompressedRecords: &id.Compressed, WideRecords: &id.Wide,
	}[k]
}

// MayHold reports whether the log may hold the given kind of record.
func (d *Dir) MayHold(k RecordKind) bool { return *d.identity.Load().flag(k) }

// RaiseFormat durably gives the directory the format for the given kind of record, so that older releases refuse
// the directory. Call it before the first such record is written.
func (d *Dir) RaiseFormat(k RecordKind) error {
	return d.updateIdentity(func(id *identity) error {
		*id.flag(k) = true
		*id = id.withKeepHistory(id.KeepHistory)
		return nil
	})
}
