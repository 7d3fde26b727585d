package history

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
)

// HasExpiredEntirely reports whether [Policy.DroppedBelow] covers all records below the base of the object with row s.
// It returns false if any bucket has its own history limit. Choosing the limit would then need the name of the object's
// bucket, which the row may lack, and this method never reads the log.
func (hp *Policy) HasExpiredEntirely(id *foci.ID, s *index.Summary) (bool, error) {
	if len(hp.opts.Buckets().HistoryLimits()) > 0 {
		return false, nil
	}
	since, err := hp.DroppedBelow(&wire.Fetch{ID: *id})
	return err == nil && !since.Less(s.ReplicaState.Base), err
}
