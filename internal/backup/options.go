package backup

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Options are settings of [SaveTo], [RestoreFrom] and [VerifySource]. Each zero field selects its
// default.
type Options struct {
	// Parallel is the number of ranges or files that are processed concurrently. Each takes up
	// to 40 MiB of memory. The default is 4.
	Parallel int
	// FileBytes is the amount of data after which a part of a backup stores its progress. The default is 1 GiB.
	FileBytes int64
	// Patience is how long a request is retried after temporary errors. The default is 2 minutes.
	// If Patience is not set, a restore also waits indefinitely for a large record whose transfer
	// makes progress.
	Patience time.Duration
	// Progress is kept up to date if it is not nil.
	Progress *Progress
	// DryRun makes a restore write nothing. It only reports what it would do.
	DryRun bool
	// Masters lets a [Browser] or a dry run decrypt the backup without the nodes. It may be nil.
	Masters *keyring.Masters
	// OldKeys is called by [RestoreFrom]. Set it if the keys of the original cluster are available. It may be nil.
	OldKeys OldKeys

	fs vfs.FS // replaced in tests; nil means the operating system's file system

	// defaultPatience reports whether the caller has left Patience unset.
	defaultPatience bool
}

// OldKeys uses the keys of the original cluster during a restore, so that this package never holds those keys. Both methods
// must be safe to repeat. An error ends the restore, which can then be resumed.
type OldKeys interface {
	// Prepare gives the nodes the master keys of the backup's data keys. It runs only if the cluster is a valid target
	// for the restore.
	Prepare(ctx context.Context, needed []keyring.DataKey) error
	// Finish makes the restored secrets usable. It runs when all records are loaded.
	Finish(ctx context.Context) error
}

// Progress reports how far a backup or restore has advanced. It may be read at any time.
type Progress struct {
	Objects atomic.Int64
	Bytes   atomic.Int64 // payload bytes; file bytes for [VerifySource]
	Total   atomic.Int64 // expected final value of Bytes; 0: unknown
	// AwaitedMount describes the mount of a file system that the backup is waiting for. It is nil at other times.
	AwaitedMount atomic.Pointer[string]
}

// Report summarizes a backup.
type Report struct {
	Backup  string    `json:"backup"` // the backup's ID
	Cluster string    `json:"cluster"`
	Began   time.Time `json:"began"` // writes acknowledged before this time are in the backup
	Ended   time.Time `json:"ended"` // writes started after this time are not in the backup
	Files   int       `json:"files"`
	Size    int64     `json:"size"`    // total size of all files, in bytes
	Objects uint64    `json:"objects"` // removed ones included
	Live    uint64    `json:"live"`    // objects with content
	Records uint64    `json:"records"` // all versions of objects
	Chunks  uint64    `json:"chunks"`  // chunks of large objects
	Kept    int       `json:"kept"`    // files of an earlier run that were not written or loaded again

	// InRepository reports that the backup belongs to a repository. The next four fields are otherwise zero.
	InRepository bool `json:"in_repository,omitempty"`
	// Buckets lists the buckets of a backup that does not cover the whole cluster.
	Buckets []string `json:"buckets,omitempty"`
	// Parent is the backup of the repository that an incremental backup was compared with.
	Parent string `json:"parent,omitempty"`
	// Scheduled reports that a schedule has made the backup.
	Scheduled bool `json:"scheduled,omitempty"`
	// Written is the size of the files that the backup has added to its repository. Size also counts shared files.
	Written int64 `json:"written,omitempty"`

	// FileSystems lists the file systems. Files and Size include them, and the other counts do not.
	FileSystems []FileSystemReport `json:"file_systems,omitempty"`
	// Incomplete reports that the backup lacks data of the cluster, such as a mirrored file system.
	Incomplete bool `json:"incomplete,omitempty"`
	// Omitted describes the data that an incomplete backup lacks, if its manifest says so.
	Omitted []string `json:"omitted,omitempty"`
	// Warnings describes problems that did not stop the operation, such as a damaged file system.
	Warnings []string `json:"warnings,omitempty"`
	// Failures describes the items that were left out; see [ErrIncomplete].
	Failures []string `json:"failures,omitempty"`
}

func (o Options) defaults() Options {
	if o.Parallel <= 0 {
		o.Parallel = 4
	}
	if o.FileBytes <= 0 {
		o.FileBytes = 1 << 30
	}
	if o.Patience <= 0 {
		o.Patience, o.defaultPatience = 2*time.Minute, true
	}
	if o.Progress == nil {
		o.Progress = new(Progress)
	}
	if o.fs == nil {
		o.fs = vfs.OS()
	}
	return o
}
