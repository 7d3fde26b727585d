package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/tags"
)

const (
	kib = 1 << 10
	mib = 1 << 20

	tinyBytes  = 2 * kib
	largeBytes = 48 * mib
	largeKey   = "video"

	// The bucket albumBucket has photoCount tiny objects in albumCount folders.
	albumBucket = "albums"
	albumCount  = 40
	photoCount  = 2000
	// The row that deletes single keys gets the first singleDeletes photos, and the batch deletes get the remaining
	// photos.
	singleDeletes = 800
	deleteBatch   = 600

	// The bucket lockedBucket has one locked version of blockCount keys.
	lockedBucket = "vault"
	blockCount   = 600
	lockedBatch  = 300

	versionedBucket = "drafts"
	// listedBuckets is the number of buckets that the fixture of ListBuckets adds.
	listedBuckets = 10
)

var (
	photos = &fixture{func(c *callClient, ctx context.Context) error {
		if err := c.MakeBucket(ctx, albumBucket, minio.MakeBucketOptions{}); err != nil {
			return err
		}
		_, _, err := load(unlimited, photoCount, func(i int64) error { return c.put(ctx, albumBucket, photo(i), tinyBytes, plainPut) })
		return err
	}}
	video = &fixture{func(c *callClient, ctx context.Context) error {
		if err := errors.Join(c.MakeBucket(ctx, "videos", minio.MakeBucketOptions{}), c.put(ctx, bucket, largeKey, largeBytes, plainPut)); err != nil {
			return err
		}
		return c.read(ctx, bucket, largeKey, largeBytes, minio.GetObjectOptions{})
	}}
	drafts = &fixture{func(c *callClient, ctx context.Context) error {
		return errors.Join(c.MakeBucket(ctx, versionedBucket, minio.MakeBucketOptions{}), c.EnableVersioning(ctx, versionedBucket))
	}}
	blocks = &fixture{func(c *callClient, ctx context.Context) error {
		if err := c.MakeBucket(ctx, lockedBucket, minio.MakeBucketOptions{ObjectLocking: true}); err != nil {
			return err
		}
		_, _, err := load(unlimited, blockCount, func(i int64) (err error) {
			c.blockVersions[i], err = c.putVersion(ctx, lockedBucket, block(i), tinyBytes, lockedPut())
			return err
		})
		return err
	}}
	someBuckets = &fixture{func(c *callClient, ctx context.Context) error {
		_, _, err := loadFrom(1, unlimited, listedBuckets, func(i int64) error { return c.makeBucket(ctx, "listed", i) })
		return err
	}}
)

// allCalls lists the rows in the order of their measurement. A row that changes a fixture follows the rows that read it.
var allCalls = []call{
	{"get-one", "Get 2 KiB", 1, 0, photos, getPhoto},
	{"get", "Get 2 KiB", callers, 0, photos, getPhoto},
	{"head", "Head", callers, 0, photos, func(c *callClient, ctx context.Context, i int64) error {
		_, err := c.StatObject(ctx, albumBucket, photo(i%photoCount), minio.StatObjectOptions{})
		return err
	}},
	{"head-missing", "Head of a missing key", callers, 0, photos, func(c *callClient, ctx context.Context, i int64) error {
		_, err := c.StatObject(ctx, albumBucket, photo(photoCount+i), minio.StatObjectOptions{})
		if minio.ToErrorResponse(err).StatusCode != http.StatusNotFound {
			return errors.Join(errors.New("the status is not 404"), err)
		}
		return nil
	}},
	{"range-8k", "Get a range of 8 KiB", callers, 0, video, getRange(8 * kib)},
	{"range-2m", "Get a range of 2 MiB", callers, 0, video, getRange(2 * mib)},
	{"get-48m", "Get 48 MiB", 1, 0, video, func(c *callClient, ctx context.Context, _ int64) error {
		return c.read(ctx, bucket, largeKey, largeBytes, minio.GetObjectOptions{})
	}},
	{"list-all", "List 2,000 keys", 1, 0, photos, func(c *callClient, ctx context.Context, _ int64) error {
		return c.list(ctx, albumBucket, minio.ListObjectsOptions{Recursive: true}, photoCount)
	}},
	{"list-folders", "List 40 folders", 1, 0, photos, func(c *callClient, ctx context.Context, _ int64) error {
		return c.list(ctx, albumBucket, minio.ListObjectsOptions{}, albumCount)
	}},
	{"list-folder", "List a folder of 50 keys", callers, 0, photos, func(c *callClient, ctx context.Context, i int64) error {
		return c.list(ctx, albumBucket, minio.ListObjectsOptions{Prefix: album(i)}, photoCount/albumCount)
	}},
	{"list-empty", "List an empty prefix", callers, 0, photos, func(c *callClient, ctx context.Context, i int64) error {
		return c.list(ctx, albumBucket, minio.ListObjectsOptions{Prefix: fmt.Sprintf("absent-%d/", i)}, 0)
	}},
	{"list-buckets", "List buckets", callers, 0, someBuckets, func(c *callClient, ctx context.Context, _ int64) error {
		listed, err := c.ListBuckets(ctx)
		if err == nil && len(listed) < listedBuckets {
			err = fmt.Errorf("the list has only %d buckets", len(listed))
		}
		return err
	}},

	{"locked-extend", "Locked: extend a retention", callers, 0, blocks, extendRetention},
	{"locked-get", "Locked: get 2 KiB", callers, 0, blocks, func(c *callClient, ctx context.Context, i int64) error {
		return c.read(ctx, lockedBucket, block(i%blockCount), tinyBytes, minio.GetObjectOptions{})
	}},
	{"locked-list", "Locked: list 600 versions", 1, 0, blocks, func(c *callClient, ctx context.Context, _ int64) error {
		return c.list(ctx, lockedBucket, minio.ListObjectsOptions{Recursive: true, WithVersions: true}, blockCount)
	}},
	{"locked-delete", "Locked: delete 300 versions", 1, blockCount / lockedBatch, blocks, deleteBlocks},
	{"locked-put", "Locked: put 2 KiB", callers, 0, blocks, putLocked(tinyBytes)},
	{"locked-put-2m", "Locked: put 2 MiB", callers, 0, blocks, putLocked(2 * mib)},

	{"put-one", "Put 2 KiB", 1, 0, nil, putNew("single", tinyBytes)},
	{"put", "Put 2 KiB", callers, 0, nil, putNew("tiny", tinyBytes)},
	{"put-if-absent", "Put 2 KiB if absent", callers, 0, nil, func(c *callClient, ctx context.Context, i int64) error {
		opts := plainPut
		opts.SetMatchETagExcept("*")
		return c.put(ctx, bucket, "fresh/"+photo(i), tinyBytes, opts)
	}},
	{"put-same", "Put 2 KiB to one key", callers, 0, nil, func(c *callClient, ctx context.Context, _ int64) error {
		return c.put(ctx, bucket, "latest", tinyBytes, plainPut)
	}},
	{"put-versioned", "Put 2 KiB with versions", callers, 0, drafts, func(c *callClient, ctx context.Context, i int64) error {
		return c.put(ctx, versionedBucket, photo(i%300), tinyBytes, plainPut)
	}},
	{"put-384k", "Put 384 KiB", callers, 0, nil, putNew("medium", 384*kib)},
	{"put-6m", "Put 6 MiB", callers, 0, nil, putNew("big", 6*mib)},
	{"put-48m", "Put 48 MiB", 1, 0, nil, putNew("large", largeBytes)},
	{"multipart", "Multipart upload of 2 KiB", callers, 0, nil, uploadParts(tinyBytes)},
	{"multipart-9m", "Multipart upload of 6 + 3 MiB", callers, 0, nil, uploadParts(6*mib, 3*mib)},
	{"copy", "Copy 2 KiB", callers, 0, photos, func(c *callClient, ctx context.Context, i int64) error {
		return c.copy(ctx, albumBucket, photo(i%photoCount), bucket, "copies/"+photo(i))
	}},
	{"copy-48m", "Copy 48 MiB between buckets", 1, 0, video, copyVideo("videos")},
	{"copy-48m-inside", "Copy 48 MiB in a bucket", 1, 0, video, copyVideo(bucket)},
	{"tags", "Put tags", callers, 0, photos, func(c *callClient, ctx context.Context, i int64) error {
		set, err := tags.MapToObjectTags(map[string]string{"rating": fmt.Sprint(i)})
		if err != nil {
			return err
		}
		return c.PutObjectTagging(ctx, albumBucket, photo(i%photoCount), set, minio.PutObjectTaggingOptions{})
	}},
	{"delete", "Delete", callers, singleDeletes, photos, func(c *callClient, ctx context.Context, i int64) error {
		return c.RemoveObject(ctx, albumBucket, photo(i), minio.RemoveObjectOptions{})
	}},
	{"delete-batch", "Delete 600 keys", 1, (photoCount - singleDeletes) / deleteBatch, photos, deletePhotos},
	{"create-bucket", "Create a bucket", 1, 0, nil, func(c *callClient, ctx context.Context, i int64) error {
		return c.makeBucket(ctx, "kept", i)
	}},
	{"remove-bucket", "Create and remove a bucket", 1, 0, nil, func(c *callClient, ctx context.Context, i int64) error {
		if err := c.makeBucket(ctx, "scratch", i); err != nil {
			return err
		}
		return c.RemoveBucket(ctx, bucketName("scratch", i))
	}},
}

// callFunc makes call number i of a row.
type callFunc = func(c *callClient, ctx context.Context, i int64) error

func album(i int64) string { return fmt.Sprintf("album-%d/", i%albumCount) }

// photo returns the key of object i. The order of the keys is unrelated to the order of the puts.
func photo(i int64) string { return fmt.Sprintf("%sIMG_%d.jpg", album(i), uint32(i)*2246822519) }

func block(i int64) string { return fmt.Sprintf("blocks/%016x", uint64(i)*0x9e3779b97f4a7c15) }

func getPhoto(c *callClient, ctx context.Context, i int64) error {
	return c.read(ctx, albumBucket, photo(i%photoCount), tinyBytes, minio.GetObjectOptions{})
}

func getRange(size int64) callFunc {
	return func(c *callClient, ctx context.Context, i int64) error {
		const prime = 15_485_863
		from := i * prime % (largeBytes - size)
		var opts minio.GetObjectOptions
		if err := opts.SetRange(from, from+size-1); err != nil {
			return err
		}
		return c.read(ctx, bucket, largeKey, size, opts)
	}
}

func putNew(folder string, size int64) callFunc {
	return func(c *callClient, ctx context.Context, i int64) error {
		return c.put(ctx, bucket, folder+"/"+photo(i), size, plainPut)
	}
}

func putLocked(size int64) callFunc {
	return func(c *callClient, ctx context.Context, i int64) error {
		return c.put(ctx, lockedBucket, fmt.Sprint(size, "/", block(i)), size, lockedPut())
	}
}

func uploadParts(sizes ...int64) callFunc {
	return func(c *callClient, ctx context.Context, i int64) error {
		return c.upload(ctx, fmt.Sprint("parts-", len(sizes), "/", photo(i)), sizes)
	}
}

func copyVideo(to string) callFunc {
	return func(c *callClient, ctx context.Context, i int64) error {
		return c.copy(ctx, bucket, largeKey, to, fmt.Sprint(largeKey, "-", i))
	}
}

func extendRetention(c *callClient, ctx context.Context, i int64) error {
	until := time.Now().Add(2*retention + time.Duration(i)*time.Second) // Each call moves the date.
	return c.PutObjectRetention(ctx, lockedBucket, block(i%blockCount), minio.PutObjectRetentionOptions{
		Mode: new(minio.Governance), RetainUntilDate: &until, VersionID: c.blockVersions[i%blockCount],
	})
}

func deleteBlocks(c *callClient, ctx context.Context, batch int64) error {
	var versions []minio.ObjectInfo
	for i := batch * lockedBatch; i < (batch+1)*lockedBatch; i++ {
		versions = append(versions, minio.ObjectInfo{Key: block(i), VersionID: c.blockVersions[i]})
	}
	return c.removeAll(ctx, lockedBucket, versions, minio.RemoveObjectsOptions{GovernanceBypass: true})
}

func deletePhotos(c *callClient, ctx context.Context, batch int64) error {
	var objects []minio.ObjectInfo
	for i := range int64(deleteBatch) {
		objects = append(objects, minio.ObjectInfo{Key: photo(singleDeletes + batch*deleteBatch + i)})
	}
	return c.removeAll(ctx, albumBucket, objects, minio.RemoveObjectsOptions{})
}
