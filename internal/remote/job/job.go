// Package job stores the definitions and the progress of the jobs that a cluster runs, such as mirrors and
// backup schedules. [Kind] lists them. Package runner runs the jobs. Every call requires administrator rights.
//
// The reserved bucket [Bucket] holds these objects:
//
//	definitions   all definitions, changed by compare-and-set
//	repositories  the repositories of backups; see package backupplan
//	trial         marks a restored cluster whose original may still run; see trial.go
//	state/ID      a job's cursor and status, written with the fence of the job's lock
//	retry/ID      a job's failing keys, written with the same fence
//	alerts/ID     the findings that alerts have reported, changed by compare-and-set
//	lock/ID       the lock that a node holds while it runs the job
//	.sessions/*   the leases of package lock
//
// The package has no goroutines that outlive a call. Only [Backlog] has locks.
package job

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/destination"
)

// Bucket holds the objects of all jobs. Only nodes and administrators can read or write it.
const Bucket = reserved.JobBucket

// Definitions is the object that holds all definitions.
var Definitions = reserved.JobDefinitions

// Limits of the definitions.
const (
	MaxJobs = 1000     // MaxJobs limits the jobs of a cluster.
	MaxName = 400      // MaxName limits a job's name, in bytes.
	MaxSpec = 16 << 10 // MaxSpec limits Job.Spec, in bytes.
)

// Job is the definition of a job.
type Job struct {
	// Name is unique in the cluster. [RuleName] returns the name of a notification rule.
	Name string `json:"name"`
	Kind Kind   `json:"kind"`
	// Bucket and Prefix select the source keys. Locks makes the feed also report changes of retention and legal holds.
	// Name, Kind and these three fields never change. The three fields are zero for a job of the whole cluster.
	Bucket string `json:"bucket"`
	Prefix string `json:"prefix,omitempty"`
	Locks  bool   `json:"locks,omitempty"`
	// Destination is the name of the destination, or empty if the kind needs none.
	Destination string `json:"destination"`
	// DestinationCreated distinguishes the destination from a later destination with the same name. See [Job.Bind].
	DestinationCreated time.Time `json:"destination_created,omitzero"`
	// Machine is the name of the only node that can run the job, or empty. Such a job has no destination. See [Job.RunsOn].
	Machine string `json:"machine,omitempty"`
	// Owner is the user who defined the job. Its name is empty for an administrator.
	Owner Owner `json:"owner,omitzero"`
	// Interval is the time between two rounds of a periodic job.
	Interval time.Duration `json:"interval_ns,omitempty"`
	// Spec holds the settings of the job's kind. It must not hold secrets.
	Spec   json.RawMessage `json:"spec,omitempty"`
	Paused bool            `json:"paused,omitempty"`
	// Acknowledged is the time at which a backup schedule found the latest loss that an operator has acknowledged.
	Acknowledged time.Time `json:"acknowledged,omitzero"`

	// The store sets the fields below.

	// ID is random and never reused. It stays the same for as long as the job exists.
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
	Start   Start     `json:"start"`
	// CompareAsked is the time of the latest call of [Store.Compare].
	CompareAsked time.Time `json:"compare_asked,omitzero"`
	// Resumed is the time of the latest call of [Store.Resume].
	Resumed time.Time `json:"resumed,omitzero"`
	// Restored reports that the job came from a backup and has not been resumed.
	Restored bool `json:"restored,omitempty"`
	// Arrived is the result of [Status.Arrived] at the time of the backup. It is set only in a restored mirror.
	Arrived  time.Time `json:"arrived,omitzero"`
	Failback Failback  `json:"failback,omitzero"`
}

// Owner describes the S3 request that defined a job, so that the nodes can authorize the job again while it runs.
type Owner struct {
	Name string `json:"name"`
	// Admin names the administrator whose S3 secret has set the job. Name is then empty, because the job depends on no user.
	Admin string `json:"admin,omitempty"`
	// Origin distinguishes the user from a later user of the same name. It is empty for a derived key pair, and in jobs
	// that releases before 0.7.0 stored.
	Origin string `json:"origin,omitempty"`
	// Rights is the text of the access key's rights. If the user has a record, the record's rights apply instead.
	Rights string `json:"rights,omitempty"`
	// Key is the ID of the named access key that signed the request, if any.
	Key string `json:"key,omitempty"`
	// KeyName is the name of that key. Releases before 0.10.0 stored no name. Their jobs work only while the key does,
	// because otherwise an upgrade would revive the jobs of keys that were revoked.
	KeyName string `json:"key_name,omitempty"`
	// Conditions holds the request's values for the condition keys of a bucket policy, such as the source address.
	Conditions map[string]string `json:"conditions,omitempty"`
}

// removedKey is the [Owner.Key] of a removed user. No named key has this ID.
const removedKey = "removed"

// IsRemoved reports whether [Store.EndOwner] has permanently ended the owner's access.
func (o *Owner) IsRemoved() bool { return o.Key == removedKey }

// RequiredKey returns the ID of the named key without which the owner has no access, or "".
func (o *Owner) RequiredKey() string {
	if o.KeyName != "" {
		return ""
	}
	return o.Key
}

// Bind ties a new job to its destination. If the job is already tied, Bind fails unless d is the same destination.
// Removing a destination is not atomic with creating a job, so a job can outlive its destination.
func (j *Job) Bind(d *destination.Destination) error {
	if j.DestinationCreated.IsZero() {
		j.DestinationCreated = d.Created
	}
	if j.DestinationCreated.Equal(d.Created) {
		return nil
	}
	return &foci.Error{
		Kind: foci.PreconditionFailed, Where: "destination " + d.Name, Msg: "the job's destination was removed, and the name now belongs to a new destination",
		Fix: "remove the job, or run foci jobs resume to use the new destination",
	}
}

// Start is the point from which a job follows its bucket. A job gets a new Start when it is resumed
// after a restore, or after its bucket was removed and created again.
type Start struct {
	// Number is 1 for a new job, and rises with each new Start.
	Number int                 `json:"number"`
	Time   time.Time           `json:"time"`
	Cursor client.ChangeCursor `json:"cursor,omitempty"`
	// Marker is the version of the record that makes the bucket exist. A later bucket with the same name
	// has another marker, so it does not inherit the job.
	Marker foci.Version `json:"marker"`
}

// RuleName returns the job name of a bucket's notification rule.
func RuleName(bucket, ruleID string) string { return bucket + "/" + ruleID }

// RuleID returns the ID of a notification rule within its bucket.
func (j *Job) RuleID() string { return strings.TrimPrefix(j.Name, j.Bucket+"/") }

// FeedOptions returns the options of the job's change feed.
func (j *Job) FeedOptions(cursor client.ChangeCursor) client.ChangeOptions {
	return client.ChangeOptions{Prefix: j.Prefix, Locks: j.Locks, Cursor: cursor}
}

// sameSource reports whether a cursor of one job is valid for the other job.
func (j *Job) sameSource(other *Job) bool {
	return j.Kind == other.Kind && j.Bucket == other.Bucket && j.Prefix == other.Prefix && j.Locks == other.Locks
}

// NeedsDestination reports whether the job delivers to Job.Destination.
func (j *Job) NeedsDestination() bool { return j.Kind.Traits().Destination && j.Machine == "" }

// RunsOn reports whether a node may run the job in a cluster with the given number of nodes. A cluster of one node runs every
// job, because a server that was restored from a backup may have another name than the original.
func (j *Job) RunsOn(node string, nodes int) bool {
	return j.Machine == "" || j.Machine == node || nodes == 1
}

// Validate checks the fields that a caller sets.
func (j *Job) Validate() error {
	t := j.Kind.Traits()
	if t.Bucket {
		if err := foci.ValidateBucket(j.Bucket); err != nil {
			return err
		}
	}
	why := ""
	switch {
	case j.Name == "" || len(j.Name) > MaxName || !utf8.ValidString(j.Name) || strings.ContainsFunc(j.Name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return foci.Errorf(foci.Invalid, "%q is not a valid job name: want 1 to %d bytes of printable UTF-8", foci.Clip(j.Name), MaxName)
	case len(j.Spec) > MaxSpec:
		return foci.Errorf(foci.TooLarge, "job %s: the settings have %d bytes, the limit is %d", j.Name, len(j.Spec), MaxSpec)
	case t == Traits{}:
		why = "the kind of job is unknown"
	case j.Kind == Notification && (j.RuleID() == j.Name || j.RuleID() == ""):
		why = "the name of a notification rule must have the form BUCKET/ID"
	case j.Kind != Notification && strings.Contains(j.Name, "/"):
		why = "the name of " + t.Noun + " must not contain a slash"
	case !t.Bucket && (j.Bucket != "" || j.Prefix != "" || j.Locks):
		why = t.Noun + " has no source bucket"
	case rights.IsReserved(j.Bucket):
		why = "the bucket is reserved for the cluster"
	case len(j.Prefix) > foci.MaxKeyLen || !utf8.ValidString(j.Prefix):
		why = "the prefix must be valid UTF-8 and no longer than a key"
	case j.Machine != "" && (j.Kind != Backup || j.Destination != ""):
		why = "only a backup schedule without a destination can name a machine"
	case j.NeedsDestination() && j.Destination == "":
		why = "the job needs a destination"
	case !t.Destination && j.Destination != "":
		why = t.Noun + " has no destination"
	case t.Periodic && j.Interval < time.Second:
		why = "the interval must be at least one second"
	case !t.Periodic && j.Interval != 0:
		why = t.Noun + " follows the change feed and has no interval"
	case len(j.Spec) > 0 && !json.Valid(j.Spec):
		why = "the settings are not valid JSON"
	default:
		return nil
	}
	return &foci.Error{Kind: foci.Invalid, Where: "job " + j.Name, Msg: why}
}

// definitions is the stored form of [Definitions]. The jobs are sorted by name.
type definitions struct {
	Jobs []Job `json:"jobs"`
}

// parseDefinitions accepts unknown kinds, so that one job of a later release does not stop the others.
func parseDefinitions(text []byte) ([]Job, error) {
	var d definitions
	if len(text) == 0 {
		return nil, nil
	}
	if err := json.Unmarshal(text, &d); err != nil {
		return nil, damaged(Definitions, err)
	}
	return d.Jobs, nil
}

// ErrDamaged is the cause of the error for a record that cannot be decoded.
var ErrDamaged = errors.New("the record is not valid")

func damaged(n foci.Name, err error) error {
	return &foci.Error{Kind: foci.Internal, Where: n.String(), Msg: "cannot be read", Err: fmt.Errorf("%w: %w", ErrDamaged, err), Fix: "remove the record", Command: "foci rm"}
}

// Restored returns the content that a restore must store as [Definitions], given the content in the
// backup. Every job is paused, so that a restored copy of a cluster does not write to the destinations of the
// original. A restore must skip all other objects of [Bucket].
func Restored(backedUp []byte) ([]byte, error) {
	jobs, err := parseDefinitions(backedUp)
	if err != nil {
		return nil, err
	}
	jobs = slices.DeleteFunc(jobs, func(j Job) bool { return j.Kind == Lifecycle && !j.Paused }) // A gateway defines it again.
	for i := range jobs {
		jobs[i].Paused, jobs[i].Restored, jobs[i].Start.Cursor = true, jobs[i].Kind != Lifecycle, ""
		jobs[i].Arrived, jobs[i].Failback.Active, jobs[i].Failback.Complete = time.Time{}, false, false
	}
	return json.Marshal(definitions{jobs})
}
