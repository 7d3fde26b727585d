package job

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/table"
)

// LedgerBucket is the reserved bucket in which each mirror keeps its records about keys, below the mirror's ID.
const LedgerBucket = rights.Reserved + "copies"

// LedgerKey returns the key of a version's record in a ledger, or of the object's own record if id is zero.
func LedgerKey(key string, id foci.Version) string {
	sum := sha256.Sum256([]byte(key))
	if id.IsZero() {
		return fmt.Sprintf("%x", sum[:20])
	}
	return fmt.Sprintf("%x/%s", sum[:20], id.String())
}

// RestoredWrite tells a mirror that a write holds old content from a backup. Such a write has the time of the restore,
// so the mirror would otherwise take it for the newest content. A restore stores the record before the write. Its
// encoding is a stored format.
type RestoredWrite struct {
	// Put is when the saved content was first written, and Changed is when it last changed. At is the time of the
	// restore. All three are in ns since 1970.
	Put     int64 `json:"put"`
	Changed int64 `json:"changed"`
	At      int64 `json:"at"`
	Size    int64 `json:"size"`
	// Sum is the SHA-256 of the content. It is empty in the record of a version, whose ID identifies the content.
	Sum []byte `json:"sum,omitempty"`
	// Written is a write in which the mirror has found that content, or zero. It saves the mirror another read.
	Written foci.Version `json:"written,omitzero"`
}

// RestoredWrites is a record of a mirror's ledger, which lists the latest restores of a key or of a version.
type RestoredWrites struct {
	table.Table[[]RestoredWrite]
	Key string
}

// RestoredWrites returns the record of a version, or of the object's current content if id is zero. The record holds a
// hash of the content, so it gets the content's master key.
func (s Store) RestoredWrites(mirrorID, key string, id foci.Version, masterKey string) RestoredWrites {
	t := table.New[[]RestoredWrite](s.Session, LedgerBucket, mirrorID+"/")
	t.IgnoreDamage, t.RetryUnknown, t.Encryption = true, true, client.Encryption{Key: masterKey}
	return RestoredWrites{t, LedgerKey(key, id) + "/restored"}
}

// maxRestoredWrites limits the entries of a record.
const maxRestoredWrites = 16

// Add adds an entry. The earlier entries stay, because the new write may fail and leave an earlier one current.
func (r RestoredWrites) Add(ctx context.Context, w RestoredWrite) error {
	return r.Update(ctx, r.Key, func(all *[]RestoredWrite, _ foci.Version) (table.Action, error) {
		*all = append((*all)[max(0, len(*all)+1-maxRestoredWrites):], w)
		return table.Put, nil
	})
}
