package client_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func listVersions(t *testing.T, s *client.Session, o client.ListVersionsOptions) (all []client.ObjectVersion, text []string) {
	t.Helper()
	for v, err := range s.ListVersions(t.Context(), name("").Bucket, o) {
		all, text = append(all, checked(v, err)(t)), append(text, v.Key+string(v.ID))
	}
	return all, text
}

func TestListVersions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := newCluster(t, 3).dial(client.SessionOptions{}), t.Context()
		put(t, s, "a", []byte("plain"))
		put(t, s, "removed/x", nil)
		checked(s.Remove(ctx, name("removed/x")))(t)
		keepVersions(t, s, client.VersioningEnabled)
		checked(s.DeleteVersion(ctx, name("emptied/x"), put(t, s, "emptied/x", nil).VersionID))(t)
		var many []string
		for range 70 { // more than the first page of a key
			many = slices.Insert(many, 0, "many"+string(put(t, s, "many", nil).VersionID))
		}
		marker := checked(s.Delete(ctx, name("marked/x"), client.Condition{}))(t).VersionID
		for delimiter, last := range map[string]string{"/": "marked/", "": "marked/x" + string(marker)} {
			want := slices.Concat([]string{"anull"}, many, []string{last})
			if _, got := listVersions(t, s, client.ListVersionsOptions{Delimiter: delimiter}); !slices.Equal(got, want) {
				t.Fatalf("delimiter %q: got %v, want %v", delimiter, got, want)
			}
		}
		if page := checked(s.ListPage(ctx, name("").Bucket, client.ListOptions{Delimiter: "/"}))(t); len(page.Items) != 2 {
			t.Fatalf("the keys are %+v", page.Items)
		}
		wantKind(t, foci.Invalid, func() error {
			for _, err := range s.ListVersions(ctx, name("").Bucket, client.ListVersionsOptions{AfterVersion: marker}) {
				return err
			}
			return nil
		}())

		// Each page's last version is deleted before it is used as the cursor.
		_, want := listVersions(t, s, client.ListVersionsOptions{})
		var got []string
		for o := (client.ListVersionsOptions{Limit: 1}); ; o.Limit = 1 + len(got)/3 {
			page, text := listVersions(t, s, o)
			if len(page) == 0 {
				break
			}
			got, o.AfterKey, o.AfterVersion = append(got, text...), page[len(page)-1].Key, page[len(page)-1].ID
			checked(s.DeleteVersion(ctx, name(o.AfterKey), o.AfterVersion))(t)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the pages have %v, want %v", got, want)
		}
	})
}

// TestVersionsSpanPages gives one key more versions than a replica returns at a time.
func TestVersionsSpanPages(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		s := newCluster(t, 1).dial(client.SessionOptions{})
		keepVersions(t, s, client.VersioningEnabled)
		var ids, history []client.VersionID
		for range wire.MaxVersionRows + 80 {
			ids = append(ids, put(t, s, "k", nil).VersionID)
		}
		for e, err := range s.History(t.Context(), name("k")) {
			history = append(history, client.VersionID(checked(e, err)(t).Version.String()))
		}
		if !slices.Equal(history, ids) {
			t.Errorf("the history has %d entries, want the %d versions in order", len(history), len(ids))
		}
		slices.Reverse(ids)
		wantVersions(t, s, "k", ids...)
	})
}

// listAt returns each item as "key=size", or "key?" if its state is not kept.
func listAt(t *testing.T, s *client.Session, at time.Time) string {
	t.Helper()
	var got []string
	for it, err := range s.List(t.Context(), name("").Bucket, client.ListOptions{At: at, Delimiter: "/"}) {
		if err != nil && foci.KindOf(err) == foci.Gone && it.Key != "" && strings.Contains(err.Error(), it.Key) {
			got = append(got, it.Key+"?")
			continue
		}
		got = append(got, fmt.Sprint(checked(it, err)(t).Key, "=", it.Size))
	}
	return strings.Join(got, " ")
}

// momentBetween returns a time that is later than all earlier writes, and earlier than all later writes.
func momentBetween() time.Time {
	time.Sleep(time.Second)
	defer time.Sleep(time.Second)
	return time.Now()
}

func TestReadsAtATime(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, versioned := range []bool{false, true} {
			s, ctx := newCluster(t, 3).dial(client.SessionOptions{}), t.Context()
			if versioned {
				keepVersions(t, s, client.VersioningEnabled)
			}
			for _, key := range []string{"changed", "early", "old/x", "same"} {
				put(t, s, key, []byte("1"))
			}
			checked(s.Remove(ctx, name("early")))(t)
			at := momentBetween()
			put(t, s, "changed", []byte("22"))
			put(t, s, "early", nil)
			put(t, s, "new/x", nil)
			checked(s.Remove(ctx, name("old/x")))(t)
			wantContent(t, s, "changed", client.GetOptions{At: at}, []byte("1"))
			wantContent(t, s, "changed", client.GetOptions{At: momentBetween()}, []byte("22"))
			wantKind(t, foci.NotFound, failed(s.Get(ctx, name("new/x"), client.GetOptions{At: at})))
			wantKind(t, foci.Invalid, failed(s.Get(ctx, name("same"), client.GetOptions{At: at.Add(time.Hour)})))
			if got, want := listAt(t, s, at), "changed=1 old/=0 same=1"; got != want {
				t.Errorf("versioned %v: got %s, want %s", versioned, got, want)
			}
		}
	})
}

// TestReadsAtATimeBeforeCreation uses keys whose version sets have a floor from before that time.
func TestReadsAtATimeBeforeCreation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := versionedSession(t), t.Context()
		for _, key := range []string{"none", "one", "two"} {
			checked(s.DeleteVersion(ctx, name(key), put(t, s, key, nil).VersionID))(t)
		}
		at := momentBetween()
		for _, key := range []string{"one", "two", "two"} {
			put(t, s, key, nil)
		}
		for _, key := range []string{"none", "one", "two"} {
			wantKind(t, foci.NotFound, failed(s.Get(ctx, name(key), client.GetOptions{At: at})))
		}
	})
}

func TestReadsAtATimeFailIfHistoryIsMissing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, ctx := versionedSession(t), t.Context()
		put(t, s, "appended", []byte("1"))
		put(t, s, "erased", []byte("1"))
		erased, floor := put(t, s, "erased", []byte("22")), put(t, s, "floor", []byte("1"))
		put(t, s, "undeleted", []byte("1"))
		checked(s.Remove(ctx, name("undeleted")))(t)
		checked(s.Undelete(ctx, name("undeleted")))(t)
		at := momentBetween()
		appended(t, s, "appended", "+")
		put(t, s, "floor", nil)
		put(t, s, "undeleted", []byte("accident"))
		checked(s.DeleteVersion(ctx, name("erased"), erased.VersionID))(t)
		checked(s.DeleteVersion(ctx, name("floor"), floor.VersionID))(t)
		if got, want := listAt(t, s, at), "appended? erased? floor? undeleted=1"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		page, err := s.ListPage(ctx, name("").Bucket, client.ListOptions{At: at})
		if wantKind(t, foci.Gone, err); page.Next != "appended" {
			t.Errorf("the next page begins after %q", page.Next)
		}
	})
}
