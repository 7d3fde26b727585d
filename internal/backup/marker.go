package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// marker is the object that stores the progress of a restore in the cluster, so that an
// interrupted restore can resume from any machine. Backups exclude it.
var (
	marker   = rights.Restoring
	markerID = foci.ObjectID(marker)
)

const maxProgress = 1 << 20 // bytes of JSON

// progress is the content of the marker object.
type progress struct {
	Backup archive.ID `json:"backup"`
	Done   []byte     `json:"done"` // a bit for each file of the manifest, in order
	// Began is the start time of the first run of the restore. It is zero if that run used release 0.3.0.
	Began time.Time `json:"began,omitzero"`
	// Counted reports that the number of objects has been checked, or cannot be checked.
	Counted bool `json:"counted,omitempty"`
	// Own lists the object keys that the cluster had in the reserved bucket before the restore; see [ownRecords].
	Own []string `json:"own,omitempty"`
	// ReplacedUsers maps the name of each declared user to the fingerprints of that user's secrets in the backup.
	ReplacedUsers map[string][]string `json:"replaced_users,omitempty"`
	// ReplacedAdmins maps the name of each declared administrator to that user's record in the backup.
	ReplacedAdmins map[string][]byte `json:"replaced_admins,omitempty"`

	s  *client.Session
	mu wait.Mutex // guards Done, Counted and the replaced users, and orders the writes
}

// readProgress reads the marker object. It returns nil if the cluster has no marker.
func readProgress(ctx context.Context, s *client.Session) (*progress, error) {
	obj, err := s.Get(ctx, marker, client.GetOptions{})
	if err != nil {
		err = foci.Except(err, foci.NotFound)
		return nil, err
	}
	p := &progress{s: s}
	b, err := io.ReadAll(io.LimitReader(obj, maxProgress))
	if err = errors.Join(err, obj.Close()); err == nil {
		err = json.Unmarshal(b, p)
	}
	return p, err
}

func (p *progress) has(file int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return file/8 < len(p.Done) && p.Done[file/8]>>(file%8)&1 == 1
}

// skipCount notes that the restore has left out records that the manifest counts.
func (p *progress) skipCount() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Counted = true
}

// finish notes that a file is loaded.
func (p *progress) finish(ctx context.Context, file int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Done[file/8] |= 1 << (file % 8)
	return p.write(ctx)
}

// write stores the progress. The caller must hold mu unless no other goroutine uses the progress.
func (p *progress) write(ctx context.Context) error {
	b, err := json.Marshal(p)
	if err == nil {
		_, err = p.s.Put(ctx, marker, bytes.NewReader(b), int64(len(b)), client.PutOptions{})
	}
	return err
}
