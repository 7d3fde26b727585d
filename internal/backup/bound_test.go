package backup

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestRestoreBringsOnlyTheSettingsOfTheSavedBucket(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, c := start(t, 1)
		ctx, s := t.Context(), c.Session(client.SessionOptions{})
		limits := catalog.Bound(catalog.Document{Prefix: reserved.Limits})
		store := func(s *client.Session, d *catalog.Document, text string) {
			t.Helper()
			check[any](t)(nil, catalog.New(s, time.Now).Store(ctx, "books", d, []byte(text)))
		}
		// leave stores a setting, and then removes the bucket as release 0.5.0 does.
		marker := reserved.Name(reserved.Marker, "books")
		leave := func(s *client.Session, d *catalog.Document) {
			check[foci.Version](t)(s.RegisterBucket(ctx, "books"))
			store(s, d, "leftover")
			check[foci.Version](t)(s.Remove(ctx, marker))
		}
		wantSettings := func(how string, s *client.Session) {
			t.Helper()
			must(t, held.Confirm(ctx, s, held.Choice{}))
			for d, want := range map[*catalog.Document]string{catalog.Website: "", catalog.Logging: "logging", limits: "limits"} {
				if got, err := catalog.New(s, time.Now).Read(ctx, "books", d); err != nil || string(got) != want {
					t.Errorf("%s: %s is %q, %v; want %q", how, d.Prefix, got, err, want)
				}
			}
		}
		leave(s, catalog.Website)
		check[client.Result](t)(s.Put(ctx, marker, strings.NewReader(""), 0, client.PutOptions{IfAbsent: true}))
		store(s, catalog.Logging, "logging")
		store(s, limits, "limits")
		put(t, s, key("a"), nil)
		wantSettings("before the backup", s)

		from := backUp(t, c)
		_, whole := start(t, 1)
		check[Report](t)(RestoreFrom(ctx, whole, from, Options{}))
		wantSettings("whole cluster", whole.Session(client.SessionOptions{}))

		_, part := start(t, 1)
		other := part.Session(client.SessionOptions{})
		leave(other, limits)
		restorePart(t, part, from, Request{Selection: books}, 1, 0)
		wantSettings("one bucket", other)
	})
}

func TestWrittenVersionSurvivesAConfirmation(t *testing.T) {
	written, ballot := foci.Version{Time: 1, Nonce: 1}, foci.Version{Time: 2, Nonce: 2}
	var l record.Lineage
	l.Of.Newest = written
	confirmation := &record.Record{Entry: record.Entry{Op: record.OpSwap, Version: ballot}, Meta: l.Append(nil)}
	if got := writtenVersion(confirmation); got != written {
		t.Errorf("got %v, want %v", got, written)
	}
}
