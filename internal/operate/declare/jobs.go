package declare

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/core/schedule"
	"github.com/foci-store/foci/internal/jobs/backups"
	"github.com/foci-store/foci/internal/jobs/mirror"
	"github.com/foci-store/foci/internal/operate/alerts"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/recovery"
)

// jobName returns the name of a resource's job, or "" if the resource is not a job.
func jobName(i id) string {
	switch i.noun {
	case "mirror", "backup":
		return i.name
	case "alerts":
		return alerts.JobName(i.name)
	}
	return ""
}

// noteJobs adds a note for each detail of the jobs that a declaration cannot express.
func (c *cluster) noteJobs() {
	for _, j := range c.jobs {
		if j.Kind.Traits() == (job.Traits{}) {
			c.note("job %s has a kind that this release does not know, so the declaration lacks it", j.Name)
		}
		if j.Paused {
			c.note("job %s is paused, but a declaration creates running jobs", j.Name)
		}
		if j.Owner.Name != "" {
			c.note("notification rule %s belongs to user %s, but a declaration creates rules that belong to the administrators", j.Name, j.Owner.Name)
		}
	}
}

// mirroring is a mirror.
type mirroring struct {
	Bucket         string   `yaml:"bucket"`
	Destination    string   `yaml:"destination"`
	ToBucket       string   `yaml:"destination_bucket"`
	Prefix         string   `yaml:"prefix"`
	Delete         bool     `yaml:"delete"`
	Adopt          bool     `yaml:"adopt"`
	AllowPlaintext bool     `yaml:"allow_plaintext"`
	SkipEncrypted  bool     `yaml:"skip_encrypted"`
	Bandwidth      size     `yaml:"bytes_per_second"`
	Interval       duration `yaml:"interval,omitempty"`
}

func mirroringOf(bucket, to string, s *mirror.Spec, interval time.Duration) mirroring {
	return mirroring{bucket, to, s.Bucket, s.Prefix, s.Delete, s.Adopt, s.AllowPlaintext, s.SkipEncrypted, size(s.BytesPerSecond), duration(interval)}
}

func (m mirroring) copyTo(s *mirror.Spec, interval *time.Duration) {
	s.Bucket, s.Prefix, s.Delete, s.Adopt, s.AllowPlaintext, s.SkipEncrypted = m.ToBucket, m.Prefix, m.Delete, m.Adopt, m.AllowPlaintext, m.SkipEncrypted
	s.BytesPerSecond, *interval = int64(m.Bandwidth), time.Duration(m.Interval)
}

// mirrors implements kind.
type mirrors struct{}

func (mirrors) admin(p *Plan) mirror.Admin {
	return mirror.Admin{Client: p.cl, Destinations: destination.NewStore(p.session)}
}

func (mirrors) read(_ context.Context, c *cluster, _ selection) (map[string]mirroring, error) {
	all := map[string]mirroring{}
	for _, j := range c.jobs {
		if j.Kind != job.Mirror && j.Kind != job.FileSystemMirror {
			continue
		}
		s, err := mirror.SpecOf(&j)
		if err != nil {
			return nil, err
		}
		if !s.Overwrite.IsZero() {
			c.note("mirror %s may overwrite other data at its destination, but the declaration does not include that permission", j.Name)
		}
		all[j.Name] = mirroringOf(j.Bucket, j.Destination, &s, j.Interval)
	}
	return all, nil
}

func (mirrors) blank() mirroring { return mirroring{} }

func (mirrors) normalize(e *entry, _ mirroring, next *mirroring) {
	if e.isNew() && !e.has("destination_bucket") {
		next.ToBucket = next.Bucket
	}
}

func (mirrors) references(_ string, m mirroring) []reference {
	return []reference{{"bucket", id{aBucket, m.Bucket}}, {"destination", id{aDestination, m.Destination}}}
}

func (k mirrors) check(p *Plan, e *entry, old, next mirroring, d *mirror.Definition) error {
	if !e.isNew() && (old.Bucket != next.Bucket || old.Destination != next.Destination || old.ToBucket != next.ToBucket || old.Adopt != next.Adopt) {
		return e.refuse("", "bucket, destination, destination_bucket and adopt cannot change: declare a mirror with another name")
	}
	if x := p.next.Buckets[next.Bucket].Export; x != nil {
		return e.refuse("bucket", "an export has no objects to mirror: mirror the file system %s", x.FileSystem)
	}
	if next.ToBucket == "" || strings.ContainsAny(next.ToBucket, ":/") {
		return e.refuse("destination_bucket", "want the name of a bucket")
	}
	for name, other := range p.next.Mirrors {
		if name != e.name && other.Destination == next.Destination && other.ToBucket == next.ToBucket {
			return e.refuse("", "mirror %s writes to the same bucket: choose another destination_bucket", name)
		}
	}
	if i := slices.IndexFunc(p.jobs, func(j job.Job) bool { return j.Name == e.name }); i >= 0 && !e.isNew() {
		if err := mirror.CheckPrefixChange(&p.jobs[i], next.Prefix); err != nil {
			return e.fail("prefix", err)
		}
	}
	j := job.Job{Name: e.name, Kind: job.Mirror, Bucket: d.Bucket, Destination: d.Destination, Interval: d.Interval}
	fileSystem := p.fileSystems[next.Bucket]
	kinds := []destination.Kind{destination.S3, destination.Foci}
	if fileSystem {
		j.Kind, kinds = job.FileSystemMirror, []destination.Kind{destination.Foci}
		if e.isNew() {
			j.Interval = cmp.Or(j.Interval, mirror.DefaultInterval)
		}
	}
	return cmp.Or(
		e.fail("", cmp.Or(j.Validate(), k.admin(p).CheckRestrictions(&d.Spec, fileSystem))),
		e.fail("destination", p.requireDestination(next.Destination, kinds...)),
	)
}

func (k mirrors) plan(_ context.Context, p *Plan, e *entry, old, next mirroring) error {
	if !e.changed() {
		return nil
	}
	d := mirror.Definition{Name: e.name, Bucket: next.Bucket, Destination: next.Destination}
	next.copyTo(&d.Spec, &d.Interval)
	if err := k.check(p, e, old, next, &d); err != nil {
		return err
	}
	if e.isNew() {
		p.addProbe(e, next.Destination, func(ctx context.Context, to *destination.Opened) error { return probeMirror(ctx, to, next) })
	}
	if next.Delete && (!old.Delete || !strings.HasPrefix(next.Prefix, old.Prefix)) {
		e.risk("the mirror permanently deletes the copies of deleted objects")
	}
	if next.Adopt && (!old.Adopt || !strings.HasPrefix(next.Prefix, old.Prefix)) {
		e.risk("the mirror may overwrite data that the destination already has")
	}
	if next.AllowPlaintext && !old.AllowPlaintext {
		e.risk("the destination may store encrypted objects unencrypted")
	}
	p.add(starting, e, func(ctx context.Context) error {
		if !e.isNew() {
			_, err := k.admin(p).Change(ctx, e.name, func(s *mirror.Spec, interval *time.Duration) {
				withChanges(mirroringOf(old.Bucket, old.Destination, s, *interval), old, next).copyTo(s, interval)
			})
			return err
		}
		_, notes, err := k.admin(p).Add(ctx, d)
		for _, note := range notes {
			p.options.Notify(e.id.String() + ": " + note)
		}
		return err
	})
	return nil
}

func (k mirrors) remove(p *Plan, name string) (phase, action) {
	return narrowing, func(ctx context.Context) error {
		_, err := k.admin(p).Remove(ctx, name)
		return err
	}
}

// backup is a backup schedule.
type backup struct {
	Repository string    `yaml:"repository"`
	Machine    string    `yaml:"machine,omitempty"`
	Plain      bool      `yaml:"plain,omitempty"`
	Interval   duration  `yaml:"interval"`
	At         string    `yaml:"at,omitempty"`
	Buckets    []string  `yaml:"buckets"`
	Keep       retention `yaml:"keep"`
	VerifyRuns int       `yaml:"verify_runs"`
	Parallel   int       `yaml:"parallel"`
}

// retention has the fields of [schedule.Retention].
type retention struct {
	Last    int `yaml:"last"`
	Hourly  int `yaml:"hourly"`
	Daily   int `yaml:"daily"`
	Weekly  int `yaml:"weekly"`
	Monthly int `yaml:"monthly"`
}

func backupOf(s *backupplan.Spec, interval time.Duration) backup {
	return backup{s.Repository, s.Machine, s.Plain, duration(interval), s.At, s.Buckets, retention(s.Keep), s.VerifyRuns, s.Parallel}
}

func (b backup) copyTo(s *backupplan.Spec, interval *time.Duration) {
	s.Repository, s.Buckets, s.Keep, s.VerifyRuns, s.Parallel = b.Repository, b.Buckets, schedule.Retention(b.Keep), b.VerifyRuns, b.Parallel
	s.Machine, s.Plain = b.Machine, b.Plain
	s.At, *interval = b.At, time.Duration(b.Interval)
}

// keepsLess reports whether schedule b expires any backups that the old schedule keeps.
func (b backup) keepsLess(old backup) bool {
	before := schedule.Retention(old.Keep).Counts()
	for i, count := range schedule.Retention(b.Keep).Counts() {
		if count < before[i] {
			return true
		}
	}
	dropsBuckets := len(b.Buckets) > 0 && (len(old.Buckets) == 0 || len(without(old.Buckets, b.Buckets)) > 0)
	return dropsBuckets || b.Interval < old.Interval
}

// schedules implements kind.
type schedules struct{}

func (schedules) read(_ context.Context, c *cluster, _ selection) (map[string]backup, error) {
	all := map[string]backup{}
	for _, j := range c.jobs {
		if j.Kind != job.Backup {
			continue
		}
		s, err := backupplan.SpecOf(&j)
		if err != nil {
			return nil, err
		}
		all[j.Name] = backupOf(&s, j.Interval)
	}
	return all, nil
}

func (schedules) blank() backup { return backup{Interval: duration(24 * time.Hour)} }

func (schedules) normalize(e *entry, _ backup, next *backup) {
	next.Buckets = sorted(next.Buckets)
	if at, err := backups.ParseRepository(next.Repository); err == nil {
		next.Repository = at.String()
	}
	if e.isNew() && !e.has("keep") {
		next.Keep = retention(backupplan.DefaultRetention)
	}
}

func (schedules) references(_ string, b backup) []reference {
	all := referencesTo(aBucket, "buckets", b.Buckets...)
	if at, err := backups.ParseRepository(b.Repository); err == nil && at.Dir == "" {
		all = append(all, referencesTo(aDestination, "repository", at.S3.Destination)...)
	}
	return all
}

func (schedules) plan(_ context.Context, p *Plan, e *entry, old, next backup) error {
	if !e.changed() {
		return nil
	}
	at, err := backups.ParseRepository(next.Repository)
	switch {
	case err != nil:
		return e.fail("repository", err)
	case !e.isNew() && old.Repository != next.Repository:
		return e.refuse("repository", "the repository cannot change: declare a schedule with another name")
	case !e.isNew() && old.Plain != next.Plain:
		return e.refuse("plain", "the encryption of a repository cannot change: declare a schedule with another name and repository")
	case !e.isNew() && next.keepsLess(old):
		e.risk("the new schedule expires backups that the present schedule keeps")
	}
	var spec backupplan.Spec
	j := job.Job{Name: e.name, Kind: job.Backup, Destination: at.S3.Destination}
	next.copyTo(&spec, &j.Interval)
	admin := backups.Admin{Store: job.Store{Session: p.session}}
	if e.isNew() || old.Machine != next.Machine {
		if err := admin.ChooseMachine(&spec); err != nil {
			return e.fail("machine", err)
		}
	}
	j.Machine = spec.Machine
	if at.Dir == "" {
		if err := p.requireDestination(j.Destination, destination.S3); err != nil {
			return e.fail("repository", err)
		}
		if e.isNew() {
			p.addProbe(e, j.Destination, func(ctx context.Context, to *destination.Opened) error { return probeRepository(ctx, to, at.S3) })
		}
	}
	if e.isNew() && !next.Plain {
		p.probes = append(p.probes, func(context.Context) error { return e.fail("plain", recovery.Require(p.session.Client())) })
	}
	p.add(starting, e, func(ctx context.Context) (err error) {
		if e.isNew() {
			_, err = admin.Add(ctx, e.name, j.Interval, spec)
			return err
		}
		_, err = admin.Change(ctx, e.name, func(s *backupplan.Spec, interval *time.Duration) {
			withChanges(backupOf(s, *interval), old, next).copyTo(s, interval)
		})
		return err
	})
	return cmp.Or(e.fail("", cmp.Or(spec.Validate(), j.Validate())), e.fail("at", spec.CheckAt(j.Interval)))
}

func (schedules) remove(p *Plan, name string) (phase, action) {
	return narrowing, func(ctx context.Context) error {
		_, err := job.Store{Session: p.session}.Remove(ctx, name)
		return err
	}
}

// alert sends alerts to the destination that has the resource's name.
type alert struct {
	Interval duration `yaml:"interval"`
}

// alerting implements kind.
type alerting struct{}

func (alerting) read(_ context.Context, c *cluster, _ selection) (map[string]alert, error) {
	all := map[string]alert{}
	for _, j := range c.jobs {
		if j.Kind == job.Alerts {
			all[j.Destination] = alert{duration(j.Interval)}
		}
	}
	return all, nil
}

func (alerting) blank() alert { return alert{duration(alerts.DefaultInterval)} }

func (alerting) normalize(*entry, alert, *alert) {}

func (alerting) references(name string, _ alert) []reference {
	return referencesTo(aDestination, "", name)
}

func (alerting) plan(_ context.Context, p *Plan, e *entry, _, next alert) error {
	if !e.changed() {
		return nil
	}
	j := job.Job{Name: alerts.JobName(e.name), Kind: job.Alerts, Destination: e.name, Interval: time.Duration(next.Interval)}
	if slices.ContainsFunc(p.jobs, func(o job.Job) bool { return o.Name == j.Name && o.Paused }) {
		return e.refuse("", "the job is paused: run foci jobs resume %s", j.Name)
	}
	p.add(starting, e, func(ctx context.Context) error { return alerts.Store{Session: p.session}.Add(ctx, e.name, j.Interval) })
	return cmp.Or(e.fail("interval", j.Validate()), e.fail("", p.requireDestination(e.name, destination.Webhook)))
}

func (alerting) remove(p *Plan, name string) (phase, action) {
	return narrowing, func(ctx context.Context) error { return alerts.Store{Session: p.session}.Remove(ctx, name) }
}
