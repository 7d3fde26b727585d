// Package blobfoci is a gocloud.dev/blob driver that stores blobs as Foci objects.
//
//	b := blobfoci.OpenBucket(session, "photos")
//	err := b.WriteAll(ctx, "2026/cat.jpg", content, nil)
//
// A bucket that is opened by URL dials its own client:
//
//	b, err := blob.OpenBucket(ctx, "foci://photos?remote=10.0.0.1:1025:2")
//
// A blob's attributes (content type, headers, metadata and MD5) are stored in the object's
// metadata, as JSON of at most foci.MaxMetaLen bytes. Objects without metadata have the type
// application/octet-stream.
//
// Blob keys are used as object keys, with two escapes, because Foci does not allow NUL in keys.
// U+0000 is stored as U+0001 U+0001, and U+0001 as U+0001 U+0002. The escapes preserve the order of
// keys.
//
// The driver does not support SignedURL or delimiters that contain U+0001 or U+0002.
// These fail with gcerrors.Unimplemented.
//
// Each writer has one goroutine, which ends with Close. The package takes no locks. It is a
// separate module, so that other users of Foci do not depend on gocloud.dev.
package blobfoci
