package job

// Kind selects the code that runs a job.
type Kind string

// The kinds of jobs. The names are stored.
const (
	// Mirror follows the change feed, and compares the whole bucket when the feed is not enough.
	Mirror Kind = "mirror"
	// FileSystemMirror copies a snapshot of a file system in each round.
	FileSystemMirror Kind = "fs-mirror"
	// Notification follows the change feed, and delivers every change.
	Notification Kind = "notification"
	// Backup makes a backup in each round.
	Backup Kind = "backup"
	// Alerts examines the cluster in each round, and reports the changes to a webhook.
	Alerts Kind = "alerts"
	// Lifecycle applies the lifecycle rules of all buckets in each round. A cluster has at most one such job.
	Lifecycle Kind = "lifecycle"
)

// Traits says what the jobs of a kind need, and how the runner drives them.
type Traits struct {
	// Noun names the kind in messages.
	Noun string
	// Bucket reports that a job belongs to the bucket Job.Bucket. Otherwise the job belongs to the whole cluster.
	Bucket bool
	// Destination reports that a job delivers to Job.Destination.
	Destination bool
	// Periodic reports that a job runs one round per Job.Interval. Otherwise the job follows its bucket's change feed.
	Periodic bool
	// Costly reports that a round is too expensive to repeat every few seconds. If a round fails or its node crashes,
	// the job pauses before the next attempt. That pause grows up to an hour, and survives a restart. See [Attempts].
	Costly bool
}

var traits = map[Kind]Traits{
	Mirror:           {Noun: "a mirror", Bucket: true, Destination: true},
	FileSystemMirror: {Noun: "the mirror of a file system", Bucket: true, Destination: true, Periodic: true},
	Notification:     {Noun: "a notification rule", Bucket: true, Destination: true},
	Backup:           {Noun: "a backup schedule", Destination: true, Periodic: true, Costly: true},
	Lifecycle:        {Noun: "the lifecycle job", Periodic: true, Costly: true},
	Alerts:           {Noun: "the job of alerts", Destination: true, Periodic: true},
}

// Traits returns the kind's traits. They are zero for a kind of a later release.
func (k Kind) Traits() Traits { return traits[k] }
