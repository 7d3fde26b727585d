package lifecycle

import (
	"context"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// record is the object that a server writes to claim a run.
var record = foci.Name{Bucket: reserved.Bucket, Key: reserved.LifecycleRun}

// Claim reports whether this server should do the daily work now. It returns true for at most one
// server of the cluster in each period of the given length.
func Claim(ctx context.Context, s *client.Session, now time.Time, every time.Duration) (bool, error) {
	o := client.PutOptions{IfAbsent: true}
	info, err := s.Stat(ctx, record)
	switch {
	case err == nil:
		o = client.PutOptions{IfVersion: info.Version}
	case foci.KindOf(err) != foci.NotFound:
		return false, err
	}
	if err == nil && now.Sub(time.Unix(0, info.Version.Time)) < every {
		return false, nil
	}
	_, err = s.Put(ctx, record, strings.NewReader(""), 0, o)
	if foci.KindOf(err) == foci.PreconditionFailed {
		return false, nil
	}
	return err == nil, err
}
