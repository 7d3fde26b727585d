package job

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/internal/remote/destination"
)

// Failback describes the latest failback of a mirror, which fetches the changes that were made at the destination.
type Failback struct {
	// Began is when the first run began. It identifies the failback, which can have several runs.
	Began time.Time `json:"began"`
	// Active reports that the mirror has not been resumed since Began.
	Active bool `json:"active,omitempty"`
	// Complete reports that the latest run has ended without a failure or a conflict.
	Complete bool `json:"complete,omitempty"`
}

// TargetOf returns the value of [State.Target] for a destination.
func TargetOf(d *destination.Destination) string {
	return fmt.Sprint(d.Name, " ", d.Kind, " ", d.Address)
}

// Arrived returns a time such that everything older in a mirror's bucket has reached the destination, except for the
// failing keys and the [Backlog]. It returns the zero time if the destination may lack data of any age, as it may
// during a comparison.
func (s *Status) Arrived() time.Time {
	switch state := &s.State; {
	case s.Job.Restored:
		return s.Job.Arrived
	case state.Start != s.Job.Start.Number, state.Comparison != nil, s.Job.CompareAsked.After(state.CompareSeen):
		return time.Time{}
	}
	return s.Through
}

// NoteArrivals sets [Job.Arrived] in the result of [Restored], for a backup that began at the given time. Call it
// after the backup has read all objects.
func (s Store) NoteArrivals(ctx context.Context, restored []byte, began time.Time) ([]byte, error) {
	jobs, err := parseDefinitions(restored)
	if err != nil {
		return nil, err
	}
	running, err := s.Statuses(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, arrivalsTimeout)
	defer cancel()
	var mirrors errgroup.Group
	mirrors.SetLimit(64)
	for _, status := range running {
		i, err := find(jobs, status.Name)
		if err != nil || jobs[i].ID != status.ID || status.Kind != Mirror || status.Failing > 0 || jobs[i].keyPrefix() != status.Prefix {
			continue
		}
		mirrors.Go(func() error {
			jobs[i].Arrived = s.arrivedInBackup(ctx, &status, began)
			return nil
		})
	}
	_ = mirrors.Wait() // never fails
	return json.Marshal(definitions{jobs})
}

// arrivalsTimeout limits [Store.NoteArrivals]. The feed of a mirror that has been paused for long can take hours to read.
const arrivalsTimeout = 30 * time.Second

// arrivedInBackup returns a time such that every older version in a backup has reached the mirror's destination. It
// returns the zero time if it cannot prove such a time.
func (s Store) arrivedInBackup(ctx context.Context, status *Status, began time.Time) time.Time {
	arrived := status.Arrived()
	if arrived.IsZero() {
		return time.Time{}
	}
	if arrived.After(began) { // The backup may lack the writes that were made after it began.
		arrived = began
	}
	removed, err := s.BucketRemoved(ctx, &status.Job)
	if err != nil || removed {
		return time.Time{}
	}
	backlog, err := s.Backlog(ctx, status, arrived)
	if err != nil || !backlog.isEmpty() {
		return time.Time{}
	}
	return arrived
}
