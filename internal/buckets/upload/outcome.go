package upload

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// A completion takes effect when it stores the object, and an abort takes effect when it removes the upload's record.
// These are two different keys, so the two calls exclude each other as follows:
//
//  1. Before each attempt to store the object, a completion writes the attempt's limit (the latest timestamp that its
//     version may have) into the record, by compare-and-set. See [client.Upload.Announce].
//  2. An abort forces a final outcome for all writes to the object up to that limit, so that every announced attempt
//     has either taken effect or never will. Unless this upload has then created the object, the abort removes the
//     record by compare-and-set. That removal fails if another attempt has been announced.
//  3. An upload whose record has a limit is open only as long as it has created no version of the object.
//  4. If a completion replaces an object that came from another upload, it ends that upload first. Otherwise rule 3
//     would treat that upload as open again.
//
// See docs/adr/0169-an-abort-settles-the-object.md.

// Completion describes the attempts to complete an upload.
type Completion struct {
	Began time.Time `json:"began"` // Began keeps the upload's start, because each announcement rewrites the record.
	Limit time.Time `json:"limit"` // Limit is the highest limit of any attempt.
}

// maxAttempts limits how often a change of the record is tried while other requests change the record.
const maxAttempts = 32

var errContended = s3err.SlowDown.With("Other requests keep changing the upload. Send the request again.")

// Announce records the limit of an attempt to complete an upload. It fails with NoSuchUpload if the upload has ended.
func (s Store) Announce(ctx context.Context, u *Upload, limit time.Time) error {
	return s.change(ctx, u, func(u *Upload) error {
		next := *u
		next.Completion = Completion{Began: u.Began, Limit: limit}
		if limit.Before(u.Completion.Limit) {
			next.Completion.Limit = u.Completion.Limit
		}
		meta, err := json.Marshal(&next)
		if err != nil {
			return err
		}
		o := client.PutOptions{Meta: client.Meta(meta), Encryption: u.Encryption, IfVersion: u.version}
		_, err = s.Put(ctx, recordName(u.Name, u.ID), strings.NewReader(""), 0, o)
		return err
	})
}

// Cancel ends an open upload, so that the upload never becomes an object. It fails with NoSuchUpload if the upload has
// been completed or aborted. The caller should then call [Store.Discard].
func (s Store) Cancel(ctx context.Context, u *Upload) error {
	return s.change(ctx, u, func(u *Upload) error {
		if limit := u.Completion.Limit; !limit.IsZero() {
			if err := s.Settle(ctx, u.Name, limit); err != nil {
				return err
			}
			if err := s.requireUncompleted(ctx, u); err != nil {
				return err
			}
		}
		_, err := s.RemoveIf(ctx, recordName(u.Name, u.ID), client.Condition{IfVersion: u.version})
		return err
	})
}

// change calls the write function, which must change the record by compare-and-set. After a conflict, it reads the
// record again.
func (s Store) change(ctx context.Context, u *Upload, write func(*Upload) error) (err error) {
	for range maxAttempts {
		if err := write(u); err == nil || foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
		if u, err = s.Find(ctx, u.Name, u.ID); err != nil {
			return err
		}
	}
	return errContended
}

// requireUncompleted fails with NoSuchUpload if the upload has created a version of the object.
func (s Store) requireUncompleted(ctx context.Context, u *Upload) error {
	if u.Completion.Limit.IsZero() {
		return nil
	}
	// Even with clock skew, a version that the upload has created cannot be much older than the upload.
	oldest := u.Began.Add(-2 * foci.MaxClockAhead)
	for v, err := range s.Versions(ctx, u.Name) {
		switch {
		case err != nil:
			return err
		case objmeta.Decode(v.Meta).Upload == u.ID:
			_ = s.End(ctx, u.Name, u.ID) // If this fails, the next request finds the same version and tries again.
			return s3err.NoSuchUpload
		case v.Created.Before(oldest):
			return nil
		}
	}
	return nil
}

// requireOpen fails with NoSuchUpload if an upload has been completed. A completed upload may still have a record, so
// finding the record is not enough.
func (s Store) requireOpen(ctx context.Context, u *Upload) error {
	if u.Completion.Limit.IsZero() {
		return nil
	}
	if err := s.requireUncompleted(ctx, u); err != nil {
		return err
	}
	// Read the record again. If another completion has replaced this upload's object, it has also removed this upload's
	// record.
	_, err := s.read(ctx, u.Name, u.ID)
	return err
}

// EndReplaced ends the upload with the given ID, because the object that it created is about to be replaced. It does
// nothing if the upload has already ended.
func (s Store) EndReplaced(ctx context.Context, n foci.Name, id string) error {
	_, err := s.read(ctx, n, id)
	switch {
	case errors.Is(err, s3err.NoSuchUpload):
		return nil
	case err != nil:
		return err
	}
	return s.End(ctx, n, id)
}
