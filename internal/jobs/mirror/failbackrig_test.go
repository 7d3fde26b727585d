package mirror

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/tags"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

// drill is a mirror that a runner runs, to a bucket of a site that is reached either as an S3 store or as a Foci cluster.
type drill struct {
	*s3Job
	second *s3Site
	kind   destination.Kind
	// destination stays the same if the test replaces the mirror.
	destination string
	random      *rand.Rand
	step        int
	locked      map[string]bool // locked has the contents that have had a lock.
}

var destinationKinds = []destination.Kind{destination.S3, destination.Foci}

// drill creates the source's bucket and the destination. The caller adds the mirror.
func (s *s3Site) drill(t *testing.T, second *s3Site, kind destination.Kind, settings client.BucketSettings, seed uint64) *drill {
	r := s.rig(t, second.gateway, settings)
	j := &s3Job{r, Admin{s.client, destination.OnNode(r.src.Session, nil)}, r.from.name}
	d := &drill{s3Job: j, second: second, kind: kind, destination: j.name, random: rand.New(rand.NewPCG(seed, 0)), locked: map[string]bool{}}
	to, secret := destination.Destination{Name: j.name, Kind: kind, Address: second.cluster.Addrs[0]}, destination.Secret{}
	if kind == destination.S3 {
		to.Address, to.Region, secret = second.gateway.url, "us-east-1", second.gateway.secret
	}
	s3Must(t, j.admin.Destinations.Add(t.Context(), to, secret))
	return d
}

func (d *drill) add(spec Spec) {
	d.t.Helper()
	spec.Bucket = d.to.name
	_, _, err := d.admin.Add(d.t.Context(), Definition{Name: d.name, Bucket: d.from.name, Destination: d.destination, Spec: spec})
	s3Must(d.t, err)
}

func (d *drill) pause() {
	d.t.Helper()
	s3Must(d.t, d.admin.jobs().Pause(d.t.Context(), d.name))
	_, err := d.admin.jobs().AwaitStopped(d.t.Context(), d.name)
	s3Must(d.t, err)
}

func (d *drill) remove() {
	d.t.Helper()
	_, err := d.admin.Remove(d.t.Context(), d.name)
	s3Must(d.t, err)
}

func (d *drill) resume(overwrite bool) error {
	err := d.admin.Resume(d.t.Context(), d.name, overwrite)
	return err
}

// catchUp waits for all changes so far, and fails as soon as a key fails.
func (d *drill) catchUp() {
	d.t.Helper()
	now := time.Now()
	s := d.until("all changes arrive", func(s *job.Status) bool { return s.Through.After(now) || s.Failing > 0 && s.State.Saved.After(now) })
	if s.Failing > 0 {
		failures, err := d.admin.jobs().Failures(d.t.Context(), s.ID)
		d.t.Fatalf("keys are failing: %+v, %v", failures, err)
	}
}

// wantComplete waits for the mirror, and verifies it.
func (d *drill) wantComplete() {
	d.t.Helper()
	d.catchUp()
	_, err := d.admin.Verify(d.t.Context(), d.name, true, func(found Difference) {
		if found.Kind == Missing || found.Kind == Differs {
			d.t.Errorf("verify found %+v", found)
		}
	})
	s3Must(d.t, err)
}

// failBack runs a failback, and returns its findings other than notes. By default, every change is confirmed.
func (d *drill) failBack(o FailbackOptions) (found []Finding) {
	d.t.Helper()
	if o.Confirmed == nil {
		o.Confirmed = confirmAll
	}
	o.Report = func(f Finding) {
		if f.Kind != Note {
			found = append(found, f)
		}
	}
	s3Must(d.t, d.admin.Failback(d.t.Context(), d.name, &o))
	return found
}

func confirmAll(string) bool { return true }

// wantOnly checks that every finding has one of the given kinds.
func (d *drill) wantOnly(found []Finding, kinds ...FindingKind) {
	d.t.Helper()
	if slices.ContainsFunc(found, func(f Finding) bool { return !slices.Contains(kinds, f.Kind) }) {
		d.t.Fatalf("the failback found %+v, want only the kinds %q", found, kinds)
	}
}

// drillKeys are the keys that generated changes touch.
var drillKeys = []string{"a", "b", "dir/c", "d"}

// fill writes every key, and one key that never changes.
func (d *drill) fill(b s3Bucket, keys ...string) {
	for _, key := range slices.Concat(keys, drillKeys) {
		d.step++
		b.put(key, fmt.Sprint("v", d.step))
	}
}

// change makes random changes in a bucket of a site. Unless destructive is set, they destroy no content that a mirror
// would keep.
func (d *drill) change(site *s3Site, b s3Bucket, count int, destructive bool) {
	d.t.Helper()
	settings, err := site.client.Session(client.SessionOptions{}).StatBucket(b.ctx, b.name)
	s3Must(d.t, err)
	versioned := settings.Versioning != client.VersioningOff
	for range count {
		d.step++
		key := drillKeys[d.random.IntN(len(drillKeys))]
		all := b.versions(key)
		choice := d.random.IntN(9)
		if len(all) == 0 || choice < 2 {
			b.put(key, fmt.Sprint("v", d.step))
			continue
		}
		v := all[d.random.IntN(len(all))]
		if !versioned {
			v.VersionID = ""
		}
		switch {
		case choice == 2 && (versioned || destructive):
			b.remove(key)
		case choice == 3 && destructive && (v.IsDeleteMarker || !d.locked[b.content(&v)]):
			s3Must(d.t, b.Remove(b.ctx, b.name, key, minio.RemoveObjectOptions{VersionID: v.VersionID}))
		case !v.IsDeleteMarker:
			d.changeVersion(site, b, &v, &settings, choice)
		}
	}
}

func (d *drill) changeVersion(site *s3Site, b s3Bucket, v *minio.ObjectInfo, settings *client.Bucket, choice int) {
	d.t.Helper()
	step, locks := fmt.Sprint(d.step), settings.ObjectLock != nil
	to := minio.CopyDestOptions{Bucket: b.name, Object: v.Key}
	from := minio.CopySrcOptions{Bucket: b.name, Object: v.Key, VersionID: v.VersionID}
	var err error
	switch {
	case choice == 4 && !v.IsLatest: // Restore an old version.
		_, err = b.Client.CopyObject(b.ctx, to, from)
	case choice == 5 && v.IsLatest: // Edit the metadata, and keep the rest of it.
		to.ReplaceMetadata, to.UserMetadata = true, map[string]string{}
		maps.Copy(to.UserMetadata, b.stat(v.Key).UserMetadata)
		to.UserMetadata["Note"] = step
		_, err = b.Client.CopyObject(b.ctx, to, from)
	case choice == 6 && locks:
		mode, until := minio.Governance, time.Now().Add(time.Duration(d.step)*time.Hour).Truncate(time.Second)
		d.locked[b.content(v)] = true
		err = b.Client.PutObjectRetention(b.ctx, b.name, v.Key, minio.PutObjectRetentionOptions{VersionID: v.VersionID, Mode: &mode, RetainUntilDate: &until})
	case choice == 7 && locks:
		d.locked[b.content(v)] = true
		name := foci.Name{Bucket: b.name, Key: v.Key}
		err = site.client.Session(client.SessionOptions{}).SetLegalHold(b.ctx, name, client.VersionID(v.VersionID), d.random.IntN(2) == 0)
	case choice == 6 && v.IsLatest && d.kind == destination.Foci:
		_, err = site.client.Session(client.SessionOptions{}).Append(b.ctx, foci.Name{Bucket: b.name, Key: v.Key}, strings.NewReader("+"+step), int64(1+len(step)))
	default:
		set, _ := tags.NewTags(map[string]string{"step": step}, true)
		err = b.Client.PutObjectTagging(b.ctx, b.name, v.Key, set, minio.PutObjectTaggingOptions{VersionID: v.VersionID})
	}
	s3Must(d.t, err)
}

func (b s3Bucket) content(v *minio.ObjectInfo) string {
	b.t.Helper()
	body, _, err := b.Get(b.ctx, b.name, v.Key, minio.GetObjectOptions{VersionID: v.VersionID})
	s3Must(b.t, err)
	content, err := io.ReadAll(body)
	s3Must(b.t, errors.Join(err, body.Close()))
	return string(content)
}

// describe returns what a client can see of a version.
func (b s3Bucket) describe(v *minio.ObjectInfo) string {
	b.t.Helper()
	info, err := b.Stat(b.ctx, b.name, v.Key, minio.StatObjectOptions{VersionID: v.VersionID})
	s3Must(b.t, err)
	set, err := b.Client.GetObjectTagging(b.ctx, b.name, v.Key, minio.GetObjectTaggingOptions{VersionID: v.VersionID})
	s3Must(b.t, err)
	h := info.Metadata
	return fmt.Sprintf("%s(%s %v %s %t)", b.content(v), h.Get("X-Amz-Meta-Note"), set, h.Get("X-Amz-Object-Lock-Retain-Until-Date"), h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON")
}

// picture describes the keys of a bucket. With history, it includes the noncurrent versions. Only another Foci cluster can
// tell all noncurrent delete markers apart, and keeps the IDs.
func (d *drill) picture(b s3Bucket, history bool) string {
	d.t.Helper()
	var lines []string
	exact := history && d.kind == destination.Foci
	for _, key := range drillKeys {
		line := key + ":"
		for _, v := range b.versions(key) {
			switch {
			case v.IsDeleteMarker && exact:
				line += " -"
			case v.IsDeleteMarker, !v.IsLatest && !history:
				continue
			case v.IsLatest:
				line += " current " + b.describe(&v)
			default:
				line += " " + b.describe(&v)
			}
			if exact {
				line += "@" + v.VersionID
			}
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

func (d *drill) wantPicture(what string, b s3Bucket, history bool, want string) {
	d.t.Helper()
	if got := d.picture(b, history); got != want {
		d.t.Fatalf("%s has\n%s\nwant\n%s", what, got, want)
	}
}
