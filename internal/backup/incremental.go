package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Plan says what [SaveTo] saves.
type Plan struct {
	// Buckets selects buckets and file systems. If it is empty, the backup covers the whole cluster.
	Buckets []string
	// Full reads everything again, so that the backup shares no file with earlier backups.
	Full bool
	// Schedule is the value of [repo.Manifest.Schedule].
	Schedule string
	// SealsKeys reports that the repository is encrypted, so that a complete backup must have its master keys.
	SealsKeys bool
}

// numRanges is the least number of token ranges that a backup reads independently.
const numRanges = 16

// batchSize is the number of objects whose logs are requested at a time.
const batchSize = 256

const (
	// A catalog is held in memory. A full backup gives each part at most partEntries entries, and another full backup
	// is made once the parts have grown by the factor maxGrowth.
	partEntries = 1 << 17
	maxGrowth   = 4

	maxListedNodes = 16
	// lastCheckpoint is the timeout for storing the progress of a backup that has failed.
	lastCheckpoint = 5 * time.Second
)

// partsFor returns the number of parts for a new catalog. The least argument is the minimum, and must be a power of
// two. The result is then a power of two as well.
func partsFor(entries uint64, least int) int {
	for uint64(least)*partEntries < entries {
		least *= 2
	}
	return least
}

// SaveTo adds a backup to a repository. It reads only the objects that differ from the newest backup of the same buckets,
// which may be an interrupted backup. The backup includes every write that was acknowledged before the call. The client
// needs administrator rights and read access to all buckets.
//
// If an object is lost, or a file system is too damaged to be read, SaveTo completes the backup without it, and
// returns [ErrIncomplete].
func SaveTo(ctx context.Context, c *client.Client, store repo.Store, p Plan, o Options) (Report, error) {
	o = o.defaults()
	b := &updating{cluster: newCluster(c, &o), Options: o, began: time.Now(), buckets: slices.Compact(slices.Sorted(slices.Values(p.Buckets)))}
	if err := b.begin(ctx, store, p); err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	running, stop := context.WithCancelCause(ctx)
	var checkpoints sync.WaitGroup
	checkpoints.Go(func() { stop(b.keepCheckpointing(ctx, running)) })
	err := b.saveAll(running, store, p.SealsKeys)
	if running.Err() != nil {
		err = context.Cause(running)
	}
	stop(nil)
	checkpoints.Wait()
	if err != nil {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastCheckpoint)
		defer cancel()
		b.draft.Update(func(m *repo.Manifest) { m.Abandoned = m.Schedule != "" })
		_ = b.draft.Checkpoint(last) // Without the checkpoint, the next run merely reads more.
		return Report{}, orCanceled(ctx, err)
	}
	m, err := b.draft.Commit(ctx)
	if err != nil {
		return Report{}, orCanceled(ctx, err)
	}
	return b.failures.report(Describe(m))
}

// updating is one run of [SaveTo].
type updating struct {
	*cluster
	Options
	began   time.Time
	buckets []string
	draft   *repo.Draft
	parts   int
	// encrypted says, by tag, whether a bucket of the layout has a default encryption. For the other buckets,
	// encryptsOthers does.
	encrypted      map[uint32]bool
	encryptsOthers bool
}

// CheckPlan fails if [SaveTo] would refuse to begin, for example because the client lacks a right.
func CheckPlan(ctx context.Context, c *client.Client, p Plan, o Options) error {
	o = o.defaults()
	return orCanceled(ctx, (&updating{cluster: newCluster(c, &o), buckets: p.Buckets}).check(ctx))
}

func (b *updating) check(ctx context.Context) error {
	if err := CheckSelection(ctx, b.client.Session(client.SessionOptions{Timeout: b.patience}), b.buckets); err != nil {
		return err
	}
	if err := refuseMigration(b.peer.Layout()); err != nil {
		return err
	}
	// A listing fails without the necessary rights, before anything is written.
	probe := b.reader(0)
	return probe.read(ctx, func() string { return "the list of objects" }, func() error {
		_, err := probe.page(ctx, rangeOf(0, 1<<30), foci.ID{}, false)
		return err
	})
}

func (b *updating) begin(ctx context.Context, store repo.Store, p Plan) (err error) {
	if err := b.check(ctx); err != nil {
		return err
	}
	l := b.peer.Layout()
	b.encrypted, b.encryptsOthers = map[uint32]bool{repo.BucketTag(reserved.Bucket): false}, l.DefaultEncryption != ""
	for name := range l.Buckets {
		tag := repo.BucketTag(name)
		b.encrypted[tag] = b.encrypted[tag] || l.EncryptionOf(name) != ""
	}
	size, objects := estimate(ctx, b.client)
	m := manifestOf(l)
	m.Buckets, m.Parts, m.Began = b.buckets, repo.NewParts("", partsFor(objects, numRanges)), b.began.UTC()
	m.Schedule = p.Schedule
	_, _ = rand.Read(m.Backup[:]) // never fails
	b.draft, err = repo.Begin(ctx, store, m, func(parent *repo.Manifest) bool { return !p.Full && len(parent.Parts)*maxGrowth >= len(m.Parts) })
	if err != nil {
		return err
	}
	b.draft.Update(func(m *repo.Manifest) {
		if b.parts = len(m.Parts); m.Parent == "" && len(b.buckets) == 0 {
			b.Progress.Total.Store(size)
		}
	})
	return nil
}

// manifestOf returns a manifest that only identifies a cluster.
func manifestOf(l *layout.Snapshot) (m repo.Manifest) {
	m.Cluster = l.Cluster
	for i := range min(len(l.Nodes), maxListedNodes) {
		m.Nodes = append(m.Nodes, l.Nodes[i].ID)
	}
	return m
}

// IsFrom reports whether a backup comes from the client's cluster.
func IsFrom(c *client.Client, m *repo.Manifest) bool {
	own := manifestOf(peer.Of(c).Layout())
	return own.SameCluster(m)
}

// CheckSelection fails unless the buckets are a valid value for [Plan.Buckets].
func CheckSelection(ctx context.Context, s *client.Session, buckets []string) error {
	for _, name := range buckets {
		if strings.HasPrefix(name, rights.Reserved) {
			return &foci.Error{Kind: foci.Invalid, Where: "bucket " + foci.Clip(name), Msg: "a reserved bucket cannot be selected", Fix: "back up the whole cluster"}
		}
		if _, err := s.StatBucket(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// keepCheckpointing stores the draft periodically, until the running context ends or the backup is removed.
func (b *updating) keepCheckpointing(ctx, running context.Context) error {
	tick := time.NewTicker(repo.CheckpointInterval)
	defer tick.Stop()
	for {
		select {
		case <-running.Done():
			return nil
		case <-tick.C:
		}
		// The commit waits for this write. The write uses ctx instead of the running context, because a canceled write
		// could reach the store after the commit. If ctx ends, there is no commit.
		if err := b.draft.Checkpoint(ctx); err != nil && foci.KindOf(err) == foci.Conflict {
			return err
		}
	}
}

func (b *updating) covers(bucket string) bool {
	_, found := slices.BinarySearch(b.buckets, bucket)
	return found || len(b.buckets) == 0
}

// omitter returns a function that reports whether the scan of the ring leaves out an object.
func (b *updating) omitter() func(foci.Name) bool {
	locks := map[string]bool{}
	for _, name := range b.buckets {
		locks[rights.LocksOf(name)] = true
	}
	return func(n foci.Name) bool {
		if n.Bucket == reserved.Bucket && len(b.buckets) > 0 {
			return !b.covers(describedBucket(n.Key))
		}
		return n.Bucket != "" && (b.neverScanned(n) || !b.covers(n.Bucket) && !locks[n.Bucket])
	}
}

// describedBucket returns the bucket that a record of the S3 gateway belongs to, or "".
func describedBucket(key string) string {
	k := reserved.KindOf(reserved.Name("", key))
	if !k.Has(reserved.OfBucket) {
		return ""
	}
	bucket, _, _ := strings.Cut(key[len(k.Prefix):], "/")
	return bucket
}

func (b *updating) saveAll(ctx context.Context, store repo.Store, sealsKeys bool) error {
	if err := b.scan(ctx, false); err != nil {
		return err
	}
	var m repo.Manifest
	b.draft.Update(func(now *repo.Manifest) { m.Description = now.Description })
	for _, bucket := range fileSystems(b.peer.Layout()) {
		if !b.covers(bucket) {
			continue
		}
		saved, failed := b.saveVolume(ctx, bucket)
		before := b.failures.total()
		if err := b.listFileSystem(&m.Description, saved, failed); err != nil {
			return err
		}
		if failed != nil && len(b.buckets) > 0 && b.failures.total() == before { // A warning is not enough.
			b.failures.add(fmt.Errorf("the selected file system %s is not in the backup", bucket))
		}
	}
	inherited := m.DataKeys
	if err := b.describe(ctx, &m.Description, b.buckets); err != nil {
		return err
	}
	for _, k := range inherited { // The packs that are shared with earlier backups need their data keys, even if the cluster has dropped those keys.
		if !slices.ContainsFunc(m.DataKeys, func(d keyring.DataKey) bool { return d.ID == k.ID }) {
			m.DataKeys = append(slices.Clip(m.DataKeys), k)
		}
	}
	b.draft.Update(func(now *repo.Manifest) { now.Description = m.Description })
	// A version that was written during the first scan may have its lock record in a part that was read earlier.
	if len(lockedBuckets(&m.Description)) > 0 {
		if err := b.scan(ctx, true); err != nil {
			return err
		}
	}
	if sealsKeys {
		if err := b.omitUnsealedKeys(ctx, store, &m.Description); err != nil {
			return err
		}
	}
	b.omitLosses()
	b.draft.Update(func(now *repo.Manifest) { now.SetOmissions(b.omissions) })
	return nil
}

// scan brings all parts of the ring up to date, or only their lock records.
func (b *updating) scan(ctx context.Context, onlyLocks bool) error {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(b.Parallel)
	omits := b.omitter()
	for i := range b.parts {
		eg.Go(func() error {
			s := &partSaver{onlyLocks: onlyLocks}
			s.saver = saver{reader: b.reader(i), out: &s.object, omits: omits}
			if onlyLocks {
				s.omits = func(n foci.Name) bool { return omits(n) || n.Bucket != "" && !rights.IsLocks(n.Bucket) }
			}
			var err error
			if s.part, err = b.edit(ctx, !onlyLocks, func(m *repo.Manifest) *repo.Part { return &m.Parts[i] }); err != nil {
				return err
			}
			return cmp.Or(context.Cause(ctx), s.run(ctx, rangeOf(i, b.parts)))
		})
	}
	return eg.Wait()
}

// partEditor changes one part of the draft.
type partEditor struct {
	*repo.Editor
	backup *updating
	find   func(*repo.Manifest) *repo.Part
}

// edit opens the part that the find function returns. If the retire argument is true, the caller must store new copies
// of the unusable pieces. A damaged catalog is then replaced by an empty one.
func (b *updating) edit(ctx context.Context, retire bool, find func(*repo.Manifest) *repo.Part) (*partEditor, error) {
	var p repo.Part
	b.draft.Update(func(m *repo.Manifest) { p = *find(m) })
	e, err := b.draft.Edit(ctx, p)
	missing := 0
	switch {
	case !retire:
	case repo.IsDamage(err):
		missing = 1
		e, err = b.draft.Edit(ctx, repo.Part{Dir: p.Dir})
	case err == nil:
		missing, err = e.Retire(ctx)
	}
	if missing > 0 && err == nil {
		b.warn("files of an earlier backup are missing or damaged, so their content was saved again: check the other backups with foci backups verify")
	}
	return &partEditor{e, b, find}, err
}

// flush stores the changes and enters them in the draft.
func (e *partEditor) flush(ctx context.Context) error {
	p, err := e.Flush(ctx)
	if err == nil {
		e.backup.draft.Update(func(m *repo.Manifest) { *e.find(m) = p })
	}
	return err
}

// flushIfLarge saves the progress if much has changed. Call it only between two objects.
func (e *partEditor) flushIfLarge(ctx context.Context) error {
	if !e.ShouldFlush(e.backup.FileBytes) {
		return nil
	}
	return e.flush(ctx)
}

// reusable reports whether the new backup may refer to a piece of an object in the bucket with the given tag.
func (e *partEditor) reusable(p *repo.Piece, bucket uint32) bool {
	isEncrypted, isListed := e.backup.encrypted[bucket]
	return e.Usable(p) && (p.Flags&repo.Plain == 0 || !isEncrypted && (isListed || !e.backup.encryptsOthers))
}

// isDue reports whether an entry must be saved again even if its object is unchanged.
func (e *partEditor) isDue(entry *repo.Entry) bool {
	for i := range entry.Pieces {
		if !e.reusable(&entry.Pieces[i], entry.Bucket) {
			return true
		}
	}
	return entry.Recheck != 0 && entry.Recheck <= hoursOf(e.backup.began)
}

func hoursOf(t time.Time) uint32 { return uint32(t.Unix() / 3600) }
