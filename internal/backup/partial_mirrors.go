package backup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/job"
)

// An unversioned destination of a mirror may hold the only copy of a write that is newer than the backup. A restore
// therefore announces each write to the bucket's mirrors, which then keep such a copy; see [job.RestoredWrite].

// findMirrors sets p.mirrors. It includes the paused mirrors, which send the restored objects when they are resumed.
func (p *partial) findMirrors(ctx context.Context) error {
	all, err := job.Store{Session: p.session}.List(ctx)
	if errors.Is(err, job.ErrDamaged) { // No job runs without the definitions.
		return nil
	}
	p.mirrors = slices.DeleteFunc(all, func(j job.Job) bool { return j.Kind != job.Mirror || j.Bucket != p.ToBucket })
	return err
}

// announce tells the mirrors that a version is about to be written. Pass either the ID that the version gets, or the
// SHA-256 of its content.
func (r *objectRestore) announce(ctx context.Context, v *savedVersion, id foci.Version, sum []byte) error {
	if v.marker {
		return nil
	}
	w := job.RestoredWrite{Put: v.ID.Time, Changed: max(v.ID.Time, v.Written.Time), At: time.Now().UnixNano(), Size: v.size, Sum: sum}
	for i := range r.mirrors {
		record := job.Store{Session: r.session}.RestoredWrites(r.mirrors[i].MirrorID(), r.name.Key, id, v.encryption.Key)
		if err := record.Add(ctx, w); err != nil {
			return err
		}
	}
	return nil
}

// warnOfMirrors says where to look for the copies that the mirrors keep.
func (p *partial) warnOfMirrors() {
	if len(p.mirrors) == 0 || p.restored.Load() == 0 {
		return
	}
	var names []string
	for _, j := range p.mirrors {
		names = append(names, j.Name)
	}
	p.warn("mirror %s replaces no newer copy at an unversioned destination with a restored object; foci mirror show lists such keys",
		strings.Join(names, ", "))
}
