package backupplan

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"regexp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/job"
)

// Repositories is the object that holds the [Known] repositories. A backup leaves it out, because a restored cluster has
// written to none of them. A restore adds items with [Repository.Inherited] instead.
var Repositories = foci.Name{Bucket: job.Bucket, Key: "repositories"}

const (
	// maxKnown and maxManualInventory keep the object [Repositories] below 2 MiB.
	maxKnown           = 200
	maxManualInventory = 100
)

// Known lists the repositories to which the cluster has been backed up, with the most recently used one last. The
// cluster stores this list, because the empty mount point of a missing disk would otherwise be mistaken for the
// location of a new repository.
type Known []Repository

// Repository is an item of [Known].
type Repository struct {
	// Location is an absolute path, or dest://DESTINATION/BUCKET[/PREFIX].
	Location string `json:"location"`
	// Host is the machine that has the directory, or the address of the S3 store.
	Host string `json:"host"`
	// Local reports that Location is a directory. Mount is then its mount point, or empty if that is unknown.
	Local bool   `json:"local,omitempty"`
	Mount string `json:"mount,omitempty"`
	// Kind is "plain" or "encrypted". It is empty if no run has been able to create the repository.
	Kind string `json:"kind,omitempty"`
	// Inherited reports that the repository belongs to the cluster from which this cluster was restored. Kind may then be empty.
	Inherited bool `json:"inherited,omitempty"`
	// Forgotten reports that an operator has accepted the loss of the repository, or of backups in it.
	Forgotten bool `json:"forgotten,omitempty"`
	// Manual is nil unless foci backups create writes to the repository.
	Manual *Manual `json:"manual,omitempty"`
}

// Exists reports whether the cluster expects a repository at the location.
func (r *Repository) Exists() bool { return (r.Kind != "" || r.Inherited) && !r.Forgotten }

// date matches a date or a Unix time, with the numbers that follow it.
var date = regexp.MustCompile(`(19|20)\d\d([-_.:/ ]?[TW]?\d)*|\d\d[-_.]\d\d[-_.]\d\d(\d\d)?([-_.:T ]\d+)*|\d{10,}`)

// Series returns the location with an asterisk in the place of each date. A cron line that names a new directory for each day
// thus makes one series, which the status shows as one repository.
func (r *Repository) Series() string { return date.ReplaceAllString(r.Location, "*") }

// Name names the series in reports. It differs from the name of every schedule, which cannot have a slash.
func (r *Repository) Name() string {
	if r.Local {
		return r.Host + ":" + r.Series()
	}
	return r.Series()
}

// Find returns the item with the location and the host of r, or nil.
func (k Known) Find(r *Repository) *Repository {
	return k.last(func(o *Repository) bool { return o.Location == r.Location && o.Host == r.Host })
}

// FindOnAnyHost is like [Known.Find], but falls back to an existing directory with the same path on another host. The name of
// a host may change from run to run, as it does in a container.
func (k Known) FindOnAnyHost(r *Repository) *Repository {
	return cmp.Or(k.Find(r), k.last(func(o *Repository) bool { return r.Local && o.Location == r.Location && o.Exists() }))
}

// Predecessor returns the item that holds the state of the earlier manual backups in r's series, or nil.
func (k Known) Predecessor(r *Repository) *Repository {
	name := r.Name()
	return k.last(func(o *Repository) bool { return o.Manual != nil && o.Name() == name })
}

func (k Known) last(matches func(*Repository) bool) *Repository {
	for i := range slices.Backward(k) {
		if matches(&k[i]) {
			return &k[i]
		}
	}
	return nil
}

// With returns the list as updated by a run in the repository r. If r.Manual is nil, the item keeps its manual backups.
func (k Known) With(r Repository) Known {
	if old := k.Find(&r); old != nil && r.Manual == nil {
		r.Manual = old.Manual
	}
	var next Known
	for _, o := range k {
		isReplaced := o.Location == r.Location && (o.Host == r.Host || !r.Local)
		if r.Manual != nil && o.Manual != nil && !isReplaced {
			// If r has the newest backup of o, both are the same repository under different host names.
			_, isSame := r.Manual.Inventory[o.Manual.Backup]
			isReplaced = isSame && o.Location == r.Location
			if o.Name() == r.Name() {
				isReplaced, o.Manual = o.Manual.Runs <= 1, nil
			}
		}
		if !isReplaced {
			next = append(next, o)
		}
	}
	next = append(next, r)
	for len(next) > maxKnown {
		unreported := slices.IndexFunc(next[:maxKnown], func(o Repository) bool { return o.Manual == nil })
		next = slices.Delete(next, max(unreported, 0), max(unreported, 0)+1)
	}
	return next
}

// ReadKnown returns the known repositories. The session needs administrator rights.
func ReadKnown(ctx context.Context, s *client.Session) (Known, error) {
	r, err := s.Get(ctx, Repositories, client.GetOptions{})
	if foci.KindOf(err) == foci.NotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer r.Close()
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	return parseKnown(text)
}

func parseKnown(text []byte) (k Known, err error) {
	if len(text) == 0 {
		return nil, nil
	}
	if err := json.Unmarshal(text, &k); err != nil {
		return nil, &foci.Error{Kind: foci.Corrupt, Where: Repositories.String(), Msg: "the list of repositories cannot be read", Err: err, Fix: "remove the record", Command: "foci rm"}
	}
	return k, nil
}

// UpdateKnown changes the known repositories atomically. It may call change several times.
func UpdateKnown(ctx context.Context, s *client.Session, change func(Known) (Known, error)) error {
	_, err := s.Update(ctx, Repositories, client.UpdateOptions{}, func(old []byte, _ *client.Info) ([]byte, error) {
		k, err := parseKnown(old)
		if err == nil {
			k, err = change(k)
		}
		if err != nil {
			return nil, err
		}
		return json.Marshal(k)
	})
	return err
}

// Reports returns a report for each series of manual backups.
func (k Known) Reports(now time.Time) (reports []Report) {
	for i := range k {
		r := &k[i]
		if r.Manual != nil && (r.Kind != "" || r.Inherited || len(r.Manual.Days) > 1 || now.Sub(r.Manual.Ran) < attemptReported) {
			reports = append(reports, r.report(now))
		}
	}
	slices.SortFunc(reports, func(a, b Report) int { return cmp.Compare(a.Name, b.Name) })
	return reports
}
