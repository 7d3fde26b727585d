package accesslog

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
)

// Gap describes the latest loss of lines in a bucket's log. The cluster stores the gaps, because the health checks do
// not query the gateways, and because a gap must survive a restart of its gateway.
type Gap struct {
	Time  time.Time `json:"time"`
	Error string    `json:"error"`
	// Setting is the version of the setting under which the lines were lost, so that the gap is not reported once
	// logging has been configured again. A Logger leaves the field empty if it could not read the setting.
	Setting string `json:"setting"`
}

const (
	// gapReported is how long a gap is reported if no more lines are lost.
	gapReported = 24 * time.Hour
	// maxGapError limits Gap.Error, in characters.
	maxGapError = 300
)

// gaps returns the table of gaps. The table has one record, with the empty key, which maps each bucket to its gap.
func (c cluster) gaps() table.Table[map[string]Gap] {
	t := table.New[map[string]Gap](c.session, reserved.Bucket, reserved.LogGaps)
	t.IgnoreDamage, t.RetryUnknown = true, true
	return t
}

func (c cluster) saveGaps(ctx context.Context, gaps map[string]Gap) error {
	current := map[string]Gap{}
	for bucket, gap := range gaps {
		r, err := c.read(ctx, bucket)
		if err != nil && foci.KindOf(err) != foci.Corrupt {
			return err
		}
		if r != nil && (gap.Setting == "" || gap.Setting == r.version) {
			gap.Setting = r.version
			current[bucket] = gap
		}
	}
	if len(current) == 0 {
		return nil
	}
	return c.gaps().Update(ctx, "", func(stored *map[string]Gap, _ foci.Version) (table.Action, error) {
		all := map[string]Gap{}
		maps.Copy(all, *stored)
		maps.Copy(all, current)
		byAge := slices.SortedFunc(maps.Keys(all), func(a, b string) int { return all[b].Time.Compare(all[a].Time) })
		for _, bucket := range byAge[min(len(byAge), maxReports):] {
			delete(all, bucket)
		}
		*stored = all
		return table.Put, nil
	})
}
