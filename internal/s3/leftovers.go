package s3

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/reserved"
	"github.com/foci-store/foci/internal/s3/upload"
)

// leftovers are the settings and open uploads that are stored under a bucket's name. If the
// bucket does not exist, an earlier bucket left them, and a new bucket must not inherit them.
type leftovers struct {
	settings []client.Info
	uploads  []*upload.Upload
}

// maxLeftoverUploads limits the memory of one CreateBucket request.
const maxLeftoverUploads = 10_000

// findLeftovers returns the settings and open uploads that are stored under the bucket's name. It
// must run before the check that the bucket does not exist. A concurrent creator writes the
// bucket's record (see [reserved.Marker]) before anything else, so if that check passes, the result
// holds no records of a new bucket.
func (c *call) findLeftovers(ctx context.Context) (*leftovers, error) {
	found := new(leftovers)
	for _, prefix := range reserved.Settings {
		info, err := c.s.Stat(ctx, reserved.Name(prefix, c.bucket))
		if err == nil {
			found.settings = append(found.settings, info)
		} else if foci.KindOf(err) != foci.NotFound {
			return nil, err
		}
	}
	for u, err := range c.uploads().Open(ctx, c.bucket, "", "", "") {
		if err != nil {
			return nil, err
		}
		if found.uploads = append(found.uploads, u); len(found.uploads) == maxLeftoverUploads {
			break
		}
	}
	return found, nil
}

// removeLeftovers removes the settings and aborts the uploads that findLeftovers found. It fails
// with Busy if there may be more leftover records than findLeftovers returned.
func (c *call) removeLeftovers(ctx context.Context, found *leftovers) error {
	for _, info := range found.settings {
		_, err := c.s.RemoveIf(ctx, info.Name, client.Condition{IfVersion: info.Version})
		c.settings.Forget(info.Name.Key)
		if err != nil && foci.KindOf(err) != foci.PreconditionFailed { // a concurrent CreateBucket changed the record first
			return err
		}
	}
	for _, u := range found.uploads {
		if err := c.uploads().End(ctx, u.Name, u.ID); err != nil {
			return err
		}
	}
	if len(found.uploads) == maxLeftoverUploads {
		return foci.Errorf(foci.Busy, "a deleted bucket named %s left more multipart uploads than one request can abort; send the request again", c.bucket)
	}
	return nil
}
