package fsadmin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// State says whether a file system can be mounted.
type State string

// The states of a file system.
const (
	Ready      State = "ready"
	Unfinished State = "unfinished" // a creation, a removal or a restore is running or was interrupted
	Damaged    State = "damaged"    // the superblock cannot be read
)

// Summary holds the facts about a file system that take only a few requests to collect.
type Summary struct {
	Name   string        `json:"name"`
	State  State         `json:"state"`
	Groups []foci.Group  `json:"groups"`
	Quota  *client.Quota `json:"quota,omitempty"`
	// Redundancy describes the replicas or the code. It is empty unless Foci chooses the disks.
	Redundancy string `json:"redundancy,omitempty"`
	// Compression is empty if compression is off.
	Compression client.Compression `json:"compression,omitempty"`

	// These settings are zero unless the state is Ready.
	Format  int           `json:"format,omitempty"`
	Created time.Time     `json:"created,omitzero"`
	TTL     time.Duration `json:"lease_ttl_ns"`
	Grace   time.Duration `json:"trash_grace_ns"`
	// Upgrading reports that the nodes have yet to upgrade the file system to format 2.
	Upgrading bool `json:"upgrading,omitempty"`
	// Mirrored reports that the file system is the read-only destination of a mirror.
	Mirrored bool `json:"mirrored,omitempty"`

	// Objects and Bytes describe one replica of the bucket, with the metadata and the trash.
	Objects   int64 `json:"objects"`
	Bytes     int64 `json:"bytes"`
	Estimated bool  `json:"estimated,omitempty"` // Estimated is as in [client.Usage].

	// Mounts lists the sessions that have not ended. A read-only mount has no session.
	Mounts []Mount `json:"mounts"`
	// Exports lists the buckets that show the file system's files.
	Exports []Export `json:"exports,omitempty"`
}

// Mount describes a session. The mount chooses Host and Path, so they may contain arbitrary bytes.
type Mount struct {
	Session uint32    `json:"session"`
	Host    string    `json:"host"`
	Path    string    `json:"path"`
	PID     uint32    `json:"pid"`
	Started time.Time `json:"started"`
	// Renewed is when the session's object was last written.
	Renewed time.Time `json:"renewed"`
	// Active reports that the mount has renewed its lease within the TTL, by the local clock.
	Active bool `json:"active"`

	version foci.Version
	live    bool // live reports that no other mount has begun to recover the session.
}

// ActiveMounts returns the number of active mounts.
func (s *Summary) ActiveMounts() (n int) {
	for i := range s.Mounts {
		if s.Mounts[i].Active {
			n++
		}
	}
	return n
}

// Status adds the details that take longer to collect.
type Status struct {
	Summary
	// Free estimates the bytes that can still be written, within the quota.
	Free  int64 `json:"free"`
	Trash Trash `json:"trash"`
	// Inodes counts the files and directories. It is 0 if the count is unknown, as in format 1.
	Inodes int64 `json:"inodes,omitempty"`
	// Snapshots is nil for a file system of format 1.
	Snapshots *SnapshotStatus `json:"snapshots,omitempty"`
	// FrozenBy is the session of the backup or check that holds a freeze, or 0.
	FrozenBy uint32 `json:"frozen_by,omitempty"`
	// Thawed reports that the freeze pauses only the deletion of blocks.
	Thawed bool `json:"thawed,omitempty"`
}

// Trash counts the items that are waiting to be deleted.
type Trash struct {
	Files  int64     `json:"files"`  // removed files, with all their blocks
	Blocks int64     `json:"blocks"` // blocks that were overwritten or truncated
	Pages  int64     `json:"pages"`
	Due    time.Time `json:"due,omitzero"` // Due is when the last item in the trash may be deleted.
}

// session returns a session whose reads may repair replicas even if the disks are full.
func session(c *client.Client) *client.Session {
	return peer.With(c.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessMetadata})
}

// Summarize describes the file system in a bucket. It needs the right to read the bucket.
func Summarize(ctx context.Context, c *client.Client, bucket string) (Summary, error) {
	b := c.Bucket(bucket)
	s := Summary{Name: bucket, State: Unfinished, Groups: b.Groups, Quota: b.Quota, Compression: b.Compression, Mounts: []Mount{}}
	if b.Automatic {
		s.Redundancy = layout.DescribeRedundancy(peer.Of(c).Layout().TargetOf(bucket).Erasure(), len(b.Groups))
	}
	if b.Creating && b.FileSystem {
		return s, nil // The bucket cannot be read yet.
	}
	switch super, err := volume.Superblock(ctx, c, bucket); {
	case err == nil:
		s.State, s.Created, s.TTL, s.Grace = Ready, time.Unix(0, super.Created), super.TTL, super.Grace
		s.Format, s.Upgrading = super.Format(), !super.Format2
	case foci.KindOf(err) == foci.Corrupt:
		s.State = Damaged
	case !errors.Is(err, volume.ErrNotFormatted):
		return s, err
	}
	s.Mirrored = volume.IsMarked(c, bucket) && errors.Is(volume.RefuseReplica(ctx, c, bucket), volume.ErrReplica)
	u, err := session(c).Usage(ctx, bucket)
	if err != nil {
		return s, err
	}
	s.Objects, s.Bytes, s.Estimated = u.Objects, u.TotalBytes(), u.Estimated
	s.Exports = exportsOf(c, bucket)
	s.Mounts, err = mounts(ctx, c, bucket, s.ttl())
	return s, err
}

func (s *Summary) ttl() time.Duration { return cmp.Or(s.TTL, volume.DefaultTTL) }

// mounts returns the sessions that have neither ended nor been recovered, sorted by ID. It leaves out
// damaged sessions, whose mounts cannot renew their leases.
func mounts(ctx context.Context, c *client.Client, bucket string, ttl time.Duration) ([]Mount, error) {
	all := []Mount{}
	err := fscopy.Fetch(ctx, session(c), bucket, fsformat.SessionPrefix, func(o fscopy.Object) error {
		id, ok := fsformat.ParseSessionKey(o.Key)
		s, damage := fsformat.DecodeSession(o.Data)
		if ok && damage == nil && s.State < fsformat.Recovered {
			renewed, live := time.Unix(0, o.Version.Time), s.State == fsformat.Live
			all = append(all, Mount{
				Session: uint32(id), Host: s.Host, Path: s.Path, PID: s.PID, Started: time.Unix(0, s.Started),
				Renewed: renewed, Active: live && time.Since(renewed) < ttl, version: o.Version, live: live,
			})
		}
		return nil
	})
	slices.SortFunc(all, func(a, b Mount) int { return cmp.Compare(a.Session, b.Session) })
	return all, err
}

// Stat is like [Summarize], but also reads the snapshots, the trash, the freeze and the free space.
func Stat(ctx context.Context, c *client.Client, bucket string) (s Status, err error) {
	if s.Summary, err = Summarize(ctx, c, bucket); err != nil || c.Bucket(bucket).Creating {
		return s, err
	}
	if s.Snapshots, err = snapshotStatus(ctx, c, bucket); err != nil {
		return s, err
	}
	if s.State == Ready && !s.Mirrored {
		if s.Inodes, err = inodes(ctx, c, bucket); err != nil {
			return s, err
		}
	}
	space, err := session(c).FreeSpace(ctx, bucket)
	if err != nil {
		return s, err
	}
	s.Free = space.Free + space.Pending
	if s.Quota != nil && s.Quota.Bytes > 0 {
		s.Free = max(0, min(s.Free, s.Quota.Bytes-s.Bytes))
	}
	if err := fscopy.Fetch(ctx, session(c), bucket, fsformat.TrashPrefix, s.Trash.add); err != nil {
		return s, err
	}
	err = fscopy.Fetch(ctx, session(c), bucket, fsformat.FreezeKey, func(o fscopy.Object) error {
		f, damage := fsformat.DecodeFreeze(o.Data)
		if damage == nil && slices.ContainsFunc(s.Mounts, func(m Mount) bool { return m.Session == uint32(f.Owner) }) {
			s.FrozenBy, s.Thawed = uint32(f.Owner), f.Thawed
		}
		return nil
	})
	return s, err
}

// inodesPatience is how long Stat waits for the inode count before it reports the count as unknown.
const inodesPatience = 30 * time.Second

func inodes(ctx context.Context, c *client.Client, bucket string) (int64, error) {
	v, err := volume.Open(ctx, c, bucket, volume.Options{ReadOnly: true})
	if err != nil {
		return 0, err
	}
	count, err := v.Inodes(ctx, inodesPatience)
	return count, cmp.Or(err, v.Close(ctx))
}

// add counts a trash object. It skips a damaged object, which a check reports.
func (t *Trash) add(o fscopy.Object) error {
	id, ok := fsformat.ParseTrashKey(o.Key)
	if g, damage := fsformat.DecodeTrash(o.Data); ok && damage == nil {
		t.Files, t.Blocks, t.Pages = t.Files+int64(len(g.Inodes)), t.Blocks+int64(len(g.Blocks)), t.Pages+int64(len(g.Pages))
		if due := time.UnixMilli(id.Due); due.After(t.Due) {
			t.Due = due
		}
	}
	return nil
}
