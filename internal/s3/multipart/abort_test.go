package multipart

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func (f *fixture) abort() error {
	h, _ := f.request("DELETE", f.query, "")
	return h.Abort()
}

func (f *fixture) listed() (all []*upload.Upload) {
	for u, err := range (upload.Store{Session: f.session}).Open(f.t.Context(), testObject.Bucket, "", "", "") {
		f.check(err)
		all = append(all, u)
	}
	return all
}

// The gateway dies after it has stored the object, and before it has removed the upload's record.
func TestAbortAfterTheCommit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, isListedFirst := range []bool{false, true} {
			f := newFixture(t, http.Header{})
			part := f.uploadPart(1, "joined")
			h, _ := f.request("POST", f.query, "")
			u, err := h.upload()
			f.check(err)
			_, err = h.assemble(u, []s3xml.Part{part}, nil, objectSum{})
			f.check(err)
			if isListedFirst { // The upload's version need not be the current one.
				f.check(f.session.Client().SetBucket(t.Context(), testObject.Bucket, client.BucketSettings{Versioning: client.VersioningEnabled}))
				_, err = f.session.Put(t.Context(), testObject, strings.NewReader("joined"), 6, client.PutOptions{})
				f.check(err)
			}
			if isListedFirst && len(f.listed()) > 0 {
				t.Error("the completed upload is listed")
			}
			if err := f.abort(); !errors.Is(err, s3err.NoSuchUpload) {
				t.Errorf("the abort returns %v, want NoSuchUpload", err)
			}
			f.wantContent("joined")
		}
	})
}

// A request reads the record of a completed upload. Another completion then removes the record and replaces the object.
func TestReplacedUploadIsNotFound(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, http.Header{})
		part := f.uploadPart(1, "joined")
		h, _ := f.request("POST", f.query, "")
		u, err := h.upload()
		f.check(err)
		_, err = h.assemble(u, []s3xml.Part{part}, nil, objectSum{})
		f.check(err)
		finder := testcluster.AfterFirstStat(f.session, func() {
			f.check(h.Uploads.EndReplaced(t.Context(), testObject, u.ID))
			_, err := f.session.Put(t.Context(), testObject, strings.NewReader("other"), 5, client.PutOptions{})
			f.check(err)
		})
		if _, err := (upload.Store{Session: finder}).Find(t.Context(), testObject, u.ID); !errors.Is(err, s3err.NoSuchUpload) {
			t.Errorf("Find returns %v, want NoSuchUpload", err)
		}
		f.wantContent("other")
	})
}

// The abort runs between the announcement of a completion and its write.
func TestAbortStopsAnAnnouncedCompletion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t, http.Header{})
		store, open := upload.Store{Session: f.session}, f.listed()[0]
		slow, err := f.session.Upload(testObject)
		f.check(err)
		_, err = slow.Part(t.Context(), 1, strings.NewReader("late"), 4)
		f.check(err)
		slow.Announce(func(ctx context.Context, limit time.Time) error {
			f.check(store.Announce(ctx, open, limit))
			if all := f.listed(); len(all) != 1 || !all[0].Began.Equal(open.Began) {
				t.Errorf("the announced upload is listed as %+v, want %+v", all, open)
			}
			return f.abort()
		})
		if _, err := slow.Complete(t.Context(), nil, client.PutOptions{IfAbsent: true}); foci.KindOf(err) != foci.PreconditionFailed {
			t.Errorf("the completion returns %v, want PreconditionFailed", err)
		}
		if err := store.Announce(t.Context(), open, time.Now()); !errors.Is(err, s3err.NoSuchUpload) {
			t.Errorf("the next announcement returns %v, want NoSuchUpload", err)
		}
		if _, err := f.session.Stat(t.Context(), testObject); foci.KindOf(err) != foci.NotFound {
			t.Errorf("the aborted upload has become an object: %v", err)
		}
	})
}
