package declare

import (
	"context"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// storedSettings holds the keys of all settings that are stored for a range of buckets. Most buckets have few settings,
// so one listing for each kind of setting saves most reads. A nil set means that any setting may exist.
type storedSettings map[string]bool

// lacks reports whether a bucket is known not to have the setting with the given key prefix.
func (s storedSettings) lacks(prefix, bucket string) bool { return s != nil && !s[prefix+bucket] }

// listSettings returns the settings of the buckets whose names are in the range (after, last].
func listSettings(ctx context.Context, session *client.Session, after, last string) (storedSettings, error) {
	stored := storedSettings{}
	for _, prefix := range reserved.Settings {
		for item, err := range session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: prefix, After: prefix + after}) {
			if err != nil {
				return nil, err
			}
			if item.Key > prefix+last {
				break
			}
			stored[item.Key] = true
		}
	}
	return stored, nil
}
