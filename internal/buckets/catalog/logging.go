package catalog

import (
	"context"
	"encoding/json"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// Logging is the setting of a bucket's access logs. Package accesslog parses and caches it.
var Logging = &Document{Prefix: reserved.Logging, bound: true}

// LogAuthor is the part of [Logging] that decides whether the log is a protection of its bucket.
type LogAuthor struct {
	// ByAdmin reports that an administrator has set the log. Releases before 0.10.0 did not record that.
	ByAdmin bool `json:"by_admin,omitempty"`
}

// HasAdminsLog reports whether an administrator has set a bucket's access log. It also returns the version of the setting.
func (c *Catalog) HasAdminsLog(ctx context.Context, bucket string) (bool, foci.Version, error) {
	text, info, err := c.ReadWithInfo(ctx, bucket, Logging)
	if err != nil || text == nil {
		return false, foci.Version{}, err
	}
	var author LogAuthor
	_ = json.Unmarshal(text, &author) // A malformed setting logs nothing, so it protects nothing.
	return author.ByAdmin, info.Version, nil
}
