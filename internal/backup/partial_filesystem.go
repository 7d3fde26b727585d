package backup

import (
	"cmp"
	"context"
	"math/rand/v2"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// restoreFileSystem restores a file system into a bucket that is missing or empty, or that holds an interrupted restore of
// the same file system.
func (p *partial) restoreFileSystem(ctx context.Context) error {
	saved := p.m.FileSystem(p.Bucket)
	if !p.isWholeBucket() || p.Overwrite || p.Delete {
		return &foci.Error{
			Kind: foci.Invalid, Where: "file system " + p.Bucket, Msg: "without --path, a file system is restored as a whole, and never over existing data",
			Fix: "select a file or a directory with --path, or all files with --path /, or restore the file system under another name with only --bucket and --as",
		}
	}
	progress, origin := foci.Name{Bucket: marker.Bucket, Key: "fs/" + p.ToBucket}, p.m.Backup.String()+" "+p.Bucket
	if err := p.requireVacant(ctx, progress, origin); err != nil {
		return err
	}
	if err := p.verifyFileSystem(ctx); err != nil {
		return err
	}
	if p.DryRun {
		return p.previewFileSystem()
	}
	if err := p.put(ctx, progress, []byte(origin), client.PutOptions{}); err != nil {
		return err
	}
	if err := p.createFileSystem(ctx, saved, p.ToBucket); err != nil {
		return err
	}
	if err := p.loadFileSystemAs(ctx); err != nil {
		return err
	}
	if err := p.requireMountable(ctx, saved, p.ToBucket); err != nil {
		return err
	}
	if err := p.skipSessions(ctx); err != nil {
		return err
	}
	o := client.PutOptions{Meta: volume.NewOrigin()}
	if err := p.put(ctx, foci.Name{Bucket: p.ToBucket, Key: fsformat.SuperKey}, saved.Superblock, o); err != nil {
		return err
	}
	_, err := p.session.Remove(ctx, progress)
	return err
}

// skipSessions raises the session counter by a random amount. The original file system has used more session IDs since
// the backup, and its former mounts and mirrors may still identify blocks by those IDs.
func (p *partial) skipSessions(ctx context.Context) error {
	n := foci.Name{Bucket: p.ToBucket, Key: fsformat.CounterKey}
	o, err := fscopy.GetObject(ctx, p.session, n)
	if err != nil {
		return foci.Except(err, foci.NotFound)
	}
	counter, err := fsformat.DecodeCounter(o.Data)
	if err != nil {
		return nil // The file system was saved with this damage, which foci fs check reports.
	}
	step := (fsformat.MaxSession - counter.Last) / 64
	counter.Last += step + rand.N(step+1)
	return p.put(ctx, n, counter.Encode(), client.PutOptions{Encryption: client.Encryption{Key: o.SealedWith}})
}

// requireVacant fails if the target has any object that is not from an interrupted restore with the same origin.
func (p *partial) requireVacant(ctx context.Context, progress foci.Name, origin string) error {
	if p.client.Bucket(p.ToBucket).Creating {
		if err := p.client.AwaitBucket(ctx, p.ToBucket); err != nil {
			return err
		}
	}
	if empty, err := p.isEmpty(ctx); empty || err != nil {
		return err
	}
	began, _, err := fscopy.Get(ctx, p.session, progress)
	if err == nil && string(began) == origin && p.client.Bucket(p.ToBucket).FileSystem {
		if _, err = p.session.Stat(ctx, foci.Name{Bucket: p.ToBucket, Key: fsformat.SuperKey}); err != nil {
			return foci.Except(err, foci.NotFound)
		}
	}
	return cmp.Or(foci.Except(err, foci.NotFound), error(&foci.Error{
		Kind: foci.Invalid, Where: "bucket " + p.ToBucket, Msg: "it is not empty, and a file system is never restored over existing data",
		Fix: "restore files into a running file system with --path, choose another name with --as, or remove the file system with foci fs rm",
	}))
}

// verifyFileSystem checks that the cluster has all master keys of the file system, before anything is stored. It
// reports damage only in a dry run, because a real restore reports the damage while it loads the objects.
func (p *partial) verifyFileSystem(ctx context.Context) error {
	o := p.Options
	o.Progress = new(Progress)
	found, err := p.from.verify(ctx, &o, p.unwrap(ctx), func(i int) bool { return i < len(p.units) && p.units[i].fileSystem == p.Bucket })
	if err != nil {
		return err
	}
	if p.DryRun {
		for _, damage := range found.listed {
			p.failures.add(damage)
		}
	}
	if key := p.m.Settings[p.Bucket].Encryption; key != "" {
		return p.requireKey(ctx, key)
	}
	return nil
}

// previewFileSystem is the dry run of [partial.loadFileSystemAs].
func (p *partial) previewFileSystem() error {
	for _, u := range p.units {
		if u.fileSystem == p.Bucket {
			p.restored.Add(int64(u.objects))
			p.Progress.Bytes.Add(int64(u.bytes))
		}
	}
	return p.preview(Change{Action: ActionRestore, Size: p.Progress.Bytes.Load()})
}

// loadFileSystemAs applies the file system's settings to the target, and stores all objects except the superblock.
func (p *partial) loadFileSystemAs(ctx context.Context) error {
	if key := p.m.Settings[p.Bucket].Encryption; key != "" && p.peer.Layout().EncryptionOf(p.ToBucket) == "" {
		if err := p.peer.SetBucket(ctx, &layout.BucketChange{Name: p.ToBucket, Encryption: &key}, restoreReason, nil); err != nil {
			return err
		}
	}
	if err := p.restoreCompression(ctx, p.Bucket, p.ToBucket); err != nil {
		return err
	}
	p.adopted = true
	if err := p.restoreQuota(ctx); err != nil {
		return err
	}
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(p.Parallel)
	for i, u := range p.units {
		if u.fileSystem == p.Bucket {
			p.restored.Add(int64(u.objects))
			p.Progress.Total.Add(int64(u.bytes))
			eg.Go(func() error { return p.loadFileSystem(ctx, i, p.ToBucket) })
		}
	}
	return eg.Wait()
}
