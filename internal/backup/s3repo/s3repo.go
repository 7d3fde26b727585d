// Package s3repo keeps a repository of backups below a prefix of an S3 bucket. It also extends the object locks of the
// files ([Locker]), and reads the repository as it was at an earlier time ([Store.AsOf]). It starts no goroutines and has no locks.
package s3repo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/s3store"
)

// Scheme begins the name of a repository at a destination.
const Scheme = "dest://"

// DirectScheme begins the name of a repository in a store that the caller reaches without a destination.
const DirectScheme = "s3://"

// Location is a parsed name of the form dest://DESTINATION/BUCKET[/PREFIX]. Destination is empty for s3://BUCKET[/PREFIX].
type Location struct {
	Destination, Bucket string
	Prefix              string // Prefix is empty or ends with a slash.
}

// Parse parses the name of a repository, which must begin with [Scheme] or [DirectScheme].
func Parse(text string) (Location, error) {
	rest, ok := strings.CutPrefix(text, Scheme)
	if !ok {
		rest, ok = strings.CutPrefix(text, DirectScheme)
	}
	parts := strings.Split(strings.TrimSuffix(rest, "/"), "/")
	for _, part := range parts {
		ok = ok && part != "" && part != "." && part != ".." && foci.ValidateKey(part) == nil
	}
	if strings.HasPrefix(text, DirectScheme) {
		if !ok {
			return Location{}, foci.Errorf(foci.Invalid, "repository %q: want %sBUCKET or %[2]sBUCKET/PREFIX", foci.Clip(text), DirectScheme)
		}
		parts = append([]string{""}, parts...)
	}
	if !ok || len(parts) < 2 {
		return Location{}, foci.Errorf(foci.Invalid, "repository %q: want %sDESTINATION/BUCKET or %[2]sDESTINATION/BUCKET/PREFIX", foci.Clip(text), Scheme)
	}
	return Location{parts[0], parts[1], strings.Join(append(parts[2:], ""), "/")}, nil
}

// String is the inverse of [Parse].
func (l Location) String() string {
	if l.Destination == "" {
		return strings.TrimSuffix(DirectScheme+l.Bucket+"/"+l.Prefix, "/")
	}
	return strings.TrimSuffix(Scheme+l.Destination+"/"+l.Bucket+"/"+l.Prefix, "/")
}

// Store is a [repo.Store].
type Store struct {
	Location
	S3 *s3store.Store
	// Patience is how long a request is repeated while the store is down or throttles.
	Patience time.Duration

	// lastFreed is the time of the last deletion of a data file, or nil.
	lastFreed atomic.Pointer[time.Time]
}

// Open returns the repository at a location of the destination d. The caller must close the field S3.
func Open(d *destination.Opened, at Location, patience time.Duration) (*Store, error) {
	s3, err := s3store.New(d, s3store.Options{Attempts: 1, Memory: 1 << 40}) // A backup bounds its own buffers.
	if err != nil {
		return nil, err
	}
	return &Store{Location: at, S3: s3, Patience: patience}, nil
}

// partSize lets one request store any pack, so that a killed backup leaves no open upload.
const partSize = 64 << 20

// retryBackoff sets the delays between the attempts of a request while the store is down.
var retryBackoff = backoff.Policy{First: 100 * time.Millisecond, Max: 5 * time.Second}

// slowAttempts is the number of attempts whose own duration does not count as the store's downtime. On a slow uplink,
// one upload can take longer than Patience, and then fail although the store has never been down.
const slowAttempts = 3

// retry calls f until it succeeds, the store refuses the request, or the store has been down for s.Patience.
func (s *Store) retry(ctx context.Context, f func() error) error {
	var downtime time.Duration
	for attempt := 0; ; attempt++ {
		began := time.Now()
		err := f()
		hasResponded := s3store.Code(err) != ""
		if attempt >= slowAttempts || attempt > 0 && !hasResponded {
			downtime += time.Since(began)
		}
		pause := retryBackoff.Delay(attempt)
		downtime += pause
		if s3store.Classify(err) != s3store.Down || downtime > s.Patience || needsOperator[s3store.Code(err)] || s.staysFull(err) {
			return err
		}
		if !wait.For(ctx, pause) {
			return foci.Errorf(foci.Canceled, "canceled: %w", context.Cause(ctx))
		}
	}
}

// staysFull reports whether the store is full, and waiting cannot help. A store may need some time to subtract deleted
// files from its usage, so waiting can help after a deletion.
func (s *Store) staysFull(err error) bool {
	freed := s.lastFreed.Load()
	return s3store.IsFull(err) && (freed == nil || time.Since(*freed) > s.Patience)
}

// fixFull is the remedy for a full store. In a bucket with versioning, a removal would only hide the backups.
const fixFull = "raise the quota, or use a larger location; only in a bucket without versioning, " +
	"foci backups rm LOCATION ID frees space; keep the newest complete backup"

// needsOperator holds the error codes that an operator must fix, so that retrying is useless.
var needsOperator = map[string]bool{
	"NoSuchBucket": true, "InvalidAccessKeyId": true, "SignatureDoesNotMatch": true, "ExpiredToken": true, "InvalidToken": true,
	"AuthorizationHeaderMalformed": true, "PermanentRedirect": true, "RequestTimeTooSkewed": true,
}

// unavailable keeps a failure of the store from being mistaken for a missing or damaged file.
func unavailable(err error) error {
	if err == nil || foci.KindOf(err) != foci.NotFound && foci.KindOf(err) != foci.Corrupt {
		return err
	}
	return foci.Errorf(foci.Unreachable, "%v", err)
}

// Put stores a file.
func (s *Store) Put(ctx context.Context, name string, data []byte) error {
	err := s.retry(ctx, func() error {
		o := s3store.PutOptions{PutObjectOptions: minio.PutObjectOptions{PartSize: partSize}}
		_, err := s.S3.Put(ctx, s.Bucket, s.Prefix+name, bytes.NewReader(data), int64(len(data)), o)
		return err
	})
	if cause, ok := errors.AsType[minio.ErrorResponse](err); ok && s3store.IsFull(err) {
		cause.Message = cause.Code // The store's own text could push the remedy out of a job's status.
		return &foci.Error{Kind: foci.ReadOnly, Where: s.String(), Msg: "the store is full", Err: cause, Fix: fixFull}
	}
	return unavailable(err)
}

// Get reads a range of a file.
func (s *Store) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	return s.get(ctx, name, "", offset, length)
}

// get reads a range of one version of a file. An empty ID selects the current version.
func (s *Store) get(ctx context.Context, name, version string, offset, length int64) (data []byte, err error) {
	o := minio.GetObjectOptions{VersionID: version}
	if err := o.SetRange(offset, offset+length-1); err != nil {
		return nil, err
	}
	err = s.retry(ctx, func() error {
		body, info, err := s.S3.Get(ctx, s.Bucket, s.Prefix+name, o)
		if err != nil {
			return err
		}
		defer func() { _ = body.Close() }() // The body was only read.
		b := bytes.NewBuffer(make([]byte, 0, min(max(info.Size, 0), length)+bytes.MinRead))
		_, err = b.ReadFrom(io.LimitReader(body, length))
		data = b.Bytes()
		return err
	})
	switch {
	case s3store.Code(err) == "InvalidRange": // The file ends before the range.
		return nil, nil
	case s3store.Classify(err) == s3store.NotFound:
		return nil, repo.ErrMissing()
	}
	return data, unavailable(err)
}

// List lists the files below a directory.
func (s *Store) List(ctx context.Context, dir string, each func(name string, size int64) error) error {
	return s.list(ctx, s3store.ListOptions{Prefix: s.Prefix + dir + "/"}, func(name string, entries []minio.ObjectInfo) error {
		return each(name, entries[0].Size)
	})
}

// list calls each with all entries of one file at a time. An interrupted listing continues after the last complete file.
func (s *Store) list(ctx context.Context, o s3store.ListOptions, each func(name string, entries []minio.ObjectInfo) error) error {
	for {
		var stopped, failed error
		err := s.retry(ctx, func() error {
			start := o.After
			var entries []minio.ObjectInfo
			flush := func() {
				o.After = entries[0].Key
				stopped, entries = each(strings.TrimPrefix(o.After, s.Prefix), entries), nil
			}
			for entry, err := range s.S3.List(ctx, s.Bucket, o) {
				if err != nil && o.After == start {
					return err
				}
				if failed = err; err != nil { // The listing has made progress, so its retry timeout starts again.
					return nil
				}
				if len(entries) > 0 && entries[0].Key != entry.Key {
					flush()
				}
				if entries = append(entries, entry); !o.Versions {
					flush()
				}
				if stopped != nil {
					return nil
				}
			}
			if len(entries) > 0 {
				flush()
			}
			return nil
		})
		if err != nil {
			return unavailable(err)
		}
		if failed == nil {
			return stopped
		}
	}
}

// Delete deletes a file.
func (s *Store) Delete(ctx context.Context, name string) error {
	err := s.retry(ctx, func() error { return s.S3.Remove(ctx, s.Bucket, s.Prefix+name, minio.RemoveObjectOptions{}) })
	switch s3store.Classify(err) {
	case s3store.OK:
		if repo.WriterOf(name) != "" {
			s.lastFreed.Store(new(time.Now()))
		}
	case s3store.NotFound:
		return nil
	case s3store.Refused:
		return &foci.Error{
			Kind: foci.Denied, Where: s.String() + "/" + name, Err: fmt.Errorf("%w (%s)", repo.ErrMayNotDelete, s3store.Code(err)),
			Fix: "to remove backups, use a key pair that has the right s3:DeleteObject",
		}
	}
	return unavailable(err)
}
