package client

import (
	"context"
	"time"

	"github.com/foci-store/foci"
)

// ChangeKind says what a [Change] did to its object.
type ChangeKind uint8

// The kinds of changes.
const (
	// ChangePut is a put, a copy or an append. In a versioned bucket it is a new version with content.
	// In other buckets it also covers new metadata.
	ChangePut ChangeKind = iota + 1
	// ChangeRemove left the object without content. In a versioned bucket, no version is left.
	ChangeRemove
	// ChangeDeleteMarker added a delete marker.
	ChangeDeleteMarker
	// ChangeVersionUpdate stored an existing version again: it got an append or new metadata, or became current again.
	ChangeVersionUpdate
	// ChangeVersionDelete deleted a version or a delete marker permanently.
	ChangeVersionDelete
	// ChangeLock may have changed the retention or the legal hold of a version. See [ChangeOptions.Locks].
	ChangeLock
)

// Change reports that an object has changed. A read that begins afterwards sees this change or a later one.
// A feed can report a change more than once, and can report a write that failed or was replaced at once.
// Read the object and act on its state.
type Change struct {
	Key  string
	Kind ChangeKind
	// Version is the version of the change. Among the changes of one key, the higher version happened later.
	// For [ChangeVersionDelete], Version lies just above the ID of the deleted version.
	Version foci.Version
	// VersionID names the affected version in a versioned bucket. It is never [NullVersion], but equals
	// the text of [ObjectVersion.Cursor].
	VersionID VersionID
	Null      bool  // Null reports that the version is a null version. It is false for ChangeVersionDelete and ChangeLock.
	AndOlder  bool  // AndOlder reports that a ChangeVersionDelete also covers all older versions.
	Size      int64 // Size is the number of bytes that the change wrote.
}

// ChangeCursor is a position in a change feed. It is text that can be saved, and it is valid only for
// the cluster, bucket and options that produced it.
type ChangeCursor string

// ChangeOptions select the changes that a feed reports.
type ChangeOptions struct {
	// Prefix limits the feed to the keys that begin with it.
	Prefix string
	// Cursor resumes an earlier feed. If it is empty, the feed reports the writes that begin after
	// [Session.Changes] has returned.
	Cursor ChangeCursor
	// Locks also reports changes of retention and legal holds. It requires administrator rights.
	Locks bool
}

// ChangeBatch is the next part of a change feed.
type ChangeBatch struct {
	// Changes may be empty. Its order is not the order in which the changes happened.
	Changes []Change
	// Cursor resumes the feed after this batch. Save it only after handling this batch and all earlier batches.
	Cursor ChangeCursor
	// Through is a time on this process's clock. This batch and the earlier batches hold every change that was
	// acknowledged before that time, except for gaps. It stops advancing while too few groups respond.
	Through time.Time
	// Gap reports that the cluster has lost a part of the history since the previous batch, for example because
	// it has destroyed tombstones that the feed had not read. List the prefix to find the missed changes.
	Gap bool
}

// ChangeFeed follows the changes below a prefix. It holds no resources in the cluster, so it need not be
// closed, and a slow reader delays no write. It is not safe for concurrent use.
type ChangeFeed struct{}

// Changes starts or resumes a change feed for a bucket. It requires the right to list the prefix, and feature level 3.
func (s *Session) Changes(ctx context.Context, bucket string, o ChangeOptions) (*ChangeFeed, error) {
	return nil, foci.Errorf(foci.Invalid, "the change feed is not written yet")
}

// Cursor returns the position after the last batch, or the start of the feed.
func (f *ChangeFeed) Cursor() ChangeCursor { return "" }

// Next waits for the next batch. While nothing changes, it returns an empty batch about once a second, with
// a later cursor. After an error, Next can be called again and loses nothing.
func (f *ChangeFeed) Next(ctx context.Context) (ChangeBatch, error) { return ChangeBatch{}, nil }
