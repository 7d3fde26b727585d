// Package fsclone copies a file system, or one of its snapshots, to a new file system in the same cluster.
//
// [Clone] takes these steps:
//
//  1. Copy the source's metadata with package fscopy, whose snapshot keeps the blocks.
//  2. Create the bucket. If an interrupted call has created it, remove the objects that the copy does not need.
//  3. Copy the missing blocks, and confirm that the snapshot still exists.
//  4. Store the pages, set the quota, and store the superblock.
//
// A file system without a superblock cannot be mounted, so a partial clone is never used. The package starts goroutines
// only within a call, and has no locks.
package fsclone

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// parallel is the number of objects that are copied or deleted at a time.
	parallel = 16
	// why is the reason in the layout history.
	why = "a clone of a file system"
)

// Source names the files to copy.
type Source struct {
	Bucket   string
	Snapshot string // Snapshot is empty for the current files.
}

// cloner is one call of Clone.
type cloner struct {
	client  *client.Client
	session *client.Session
	source  string
	bucket  string
	options volume.CreateOptions
	copy    *fscopy.Copy
}

// Clone creates a file system with the files of the source, but without its snapshots and its schedule. The source must
// have format 2. The root directory is copied too, so Clone does not use the mode and the owner in o. Without
// o.Encryption, encrypted objects keep their master keys. Clone requires administrator rights.
//
// The caller must own the bucket's name, and must not run two calls for one bucket at a time. An interrupted call can be
// repeated with the same source, and keeps the blocks that it has copied. If the clone is complete, Clone fails with
// [volume.ErrExists].
func Clone(ctx context.Context, c *client.Client, from Source, bucket string, o volume.CreateOptions) error {
	switch _, err := volume.Superblock(ctx, c, bucket); {
	case err == nil:
		return &foci.Error{Kind: foci.Invalid, Where: "bucket " + bucket, Err: volume.ErrExists, Msg: "cannot receive a clone", Fix: "use another name"}
	case !errors.Is(err, volume.ErrNotFileSystem) && !errors.Is(err, volume.ErrNotFormatted) && !c.Bucket(bucket).Creating:
		return err
	}
	if err := c.CheckEncryption(ctx, o.Encryption); err != nil {
		return err
	}
	copied, err := fscopy.Take(ctx, c, from.Bucket, fscopy.Options{Purpose: "(clone to " + bucket + ")", Snapshot: from.Snapshot, Limited: true})
	if err != nil {
		return err
	}
	defer copied.Close()
	if !copied.Super.Format2 {
		return volume.FormatError(from.Bucket)
	}
	k := &cloner{
		client: c, session: peer.With(c.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessData}),
		source: from.Bucket, bucket: bucket, options: o, copy: copied,
	}
	return k.run(ctx)
}

func (k *cloner) run(ctx context.Context) error {
	tree, err := k.copy.Tree(ctx)
	if err == nil && tree.Damaged > 0 {
		err = k.damaged("its metadata is damaged")
	}
	if err == nil {
		err = k.copyContent(ctx, tree.Blocks)
	}
	// If the snapshot has been removed, report the removal instead of the errors that it causes. The copy may then also
	// lack pages.
	if err = cmp.Or(k.copy.Release(ctx), err); err != nil {
		return err
	}
	if err := k.storeMetadata(ctx, tree); err != nil {
		return err
	}
	// Set the quota last. The source may exceed its own quota by a few seconds of writes, and would then not fit under
	// the same quota.
	if k.options.Quota != nil {
		if err := k.client.SetBucket(ctx, k.bucket, client.BucketSettings{Quota: k.options.Quota, Why: why}); err != nil {
			return err
		}
	}
	// The clone keeps the source's ID, which seeds the hashes of the names in the directory pages.
	super := k.copy.Super
	super.Created, super.TTL, super.Grace = time.Now().UnixNano(), cmp.Or(k.options.TTL, volume.DefaultTTL), cmp.Or(k.options.Grace, volume.DefaultGrace)
	data := super.Encode()
	_, err = peer.With(k.client.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessMetadata}).
		Put(ctx, k.name(fsformat.SuperKey), bytes.NewReader(data), int64(len(data)), client.PutOptions{IfAbsent: true, Meta: volume.NewOrigin()})
	return err
}

func (k *cloner) name(key string) foci.Name { return foci.Name{Bucket: k.bucket, Key: key} }

func (k *cloner) damaged(problem string) error {
	return &foci.Error{Kind: foci.Corrupt, Where: "file system " + k.source, Msg: "cannot be cloned, because " + problem, Fix: "run foci fs check " + k.source}
}

// copyContent leaves the bucket with exactly the given blocks, which are sorted.
func (k *cloner) copyContent(ctx context.Context, blocks []fsformat.BlockID) error {
	if err := k.prepareBucket(ctx); err != nil {
		return err
	}
	present, err := k.removeLeftovers(ctx, blocks)
	if err != nil {
		return err
	}
	eg, running := errgroup.WithContext(ctx)
	eg.SetLimit(parallel)
	for i := 0; i < len(blocks) && running.Err() == nil; i++ {
		if !present[i] {
			eg.Go(func() error { return k.copyBlock(running, blocks[i]) })
		}
	}
	return cmp.Or(eg.Wait(), context.Cause(ctx))
}

// prepareBucket creates the bucket with its encryption and compression, and without a quota.
func (k *cloner) prepareBucket(ctx context.Context) (err error) {
	c, o := k.client, &k.options
	if c.HasBucket(k.bucket) && c.Bucket(k.bucket).FileSystem {
		err = c.AwaitBucket(ctx, k.bucket)
	} else {
		err = c.CreateBucket(ctx, k.bucket, client.BucketOptions{
			Groups: o.Groups, Replicas: o.Replicas, Erasure: o.Erasure, AcceptLowerRedundancy: o.AcceptLowerRedundancy, FileSystem: true, Why: why,
			Compression: o.Compression, Encryption: o.Encryption.OrDefault(),
		})
	}
	if err == nil && o.Compression != "" && o.Compression != cmp.Or(c.Bucket(k.bucket).Compression, client.CompressionOff) {
		// An interrupted call created the bucket with different options.
		err = c.SetBucket(ctx, k.bucket, client.BucketSettings{Compression: o.Compression, Why: why})
	}
	if err == nil && (!o.Encryption.IsZero() || c.Bucket(k.bucket).Quota != nil) {
		err = c.SetBucket(ctx, k.bucket, client.BucketSettings{Quota: &client.Quota{}, Encryption: o.Encryption.OrDefault(), Why: why})
	}
	if err != nil {
		return err
	}
	return volume.Mark(ctx, c, k.bucket, why)
}

// removeLeftovers removes every object but the given blocks, and reports which of those blocks the bucket has. Blocks
// are immutable, so a block that an earlier call copied is still valid even if the source has changed since.
func (k *cloner) removeLeftovers(ctx context.Context, blocks []fsformat.BlockID) (present []bool, err error) {
	present = make([]bool, len(blocks))
	eg, running := errgroup.WithContext(ctx)
	eg.SetLimit(parallel)
	for item, listed := range k.session.List(running, k.bucket, client.ListOptions{}) {
		if err = cmp.Or(listed, context.Cause(running)); err != nil {
			break
		}
		id, isBlock := fsformat.ParseBlockKey(item.Key)
		if i, needed := slices.BinarySearchFunc(blocks, id, fscopy.CompareBlocks); isBlock && needed {
			present[i] = true
			continue
		}
		eg.Go(func() error {
			_, err := k.session.Remove(running, k.name(item.Key))
			return err
		})
	}
	return present, cmp.Or(eg.Wait(), err)
}

func (k *cloner) copyBlock(ctx context.Context, id fsformat.BlockID) error {
	block, err := fscopy.GetLimited(ctx, k.session, foci.Name{Bucket: k.source, Key: id.Key()})
	if foci.KindOf(err) == foci.NotFound {
		return k.damaged("its block " + id.Key() + " is missing")
	}
	if err != nil {
		return err
	}
	return k.put(ctx, block)
}

func (k *cloner) storeMetadata(ctx context.Context, tree fscopy.Tree) error {
	k.copy.Catalog.Schedule = fsformat.Schedule{}
	eg, running := errgroup.WithContext(ctx)
	eg.SetLimit(parallel)
	err := k.copy.Export(running, tree, func(o fscopy.Object) error {
		eg.Go(func() error { return k.put(running, o) })
		return nil
	})
	return cmp.Or(eg.Wait(), err)
}

func (k *cloner) put(ctx context.Context, o fscopy.Object) error {
	encryption := client.Encryption{Key: cmp.Or(k.options.Encryption.Key, o.SealedWith)}
	_, err := k.session.Put(ctx, k.name(o.Key), bytes.NewReader(o.Data), int64(len(o.Data)), client.PutOptions{Encryption: encryption})
	return err
}
