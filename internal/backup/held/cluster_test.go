package held_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/apitoken"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testserver"
)

func (s *site) addKey(user string) account.Pair {
	pair, err := account.Users{Session: s.session}.AddKey(s.t.Context(), user, account.KeySpec{Name: "app"}, account.NewSecret())
	must(s.t, err)
	return pair
}

func (s *site) hasToken(secret string) bool {
	set, err := apitoken.Store{Session: s.session}.Load(s.t.Context())
	must(s.t, err)
	return set != nil && set.Find(secret) != nil
}

func TestRestoredAccessWaitsForTheConfirmation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, old := t.Context(), start(t, testserver.Config{})
		ann, bob, cat := old.fillDocs(), old.addUser("bob", "*=r"), old.addUser("cat", "*=r")
		annsKey, adminsKey := old.addKey("ann"), old.addKey("admin")
		_, token, err := apitoken.Store{Session: old.session}.Add(ctx, "ci", false, time.Now().Add(time.Hour))
		must(t, err)
		dir, s := old.backUp(), old.replace()

		// The gateway has no cached denials when it is asked, and so would accept a record as soon as the record is loaded.
		isOff := func() error {
			bubble.Sleep(time.Second)
			for by, path := range map[account.Pair]string{anonymous: "open/a", ann: "open/a", annsKey: "open/a", adminsKey: "open/a", old.admin: "open/a"} {
				if status, _ := s.send(by, "GET", "docs/"+path, ""); status == 200 {
					t.Errorf("%q can read docs/%s before the confirmation", by.AccessKey, path)
				}
			}
			if status, _ := s.send(anonymous, "GET", "docs/shared", ""); status == 200 || s.hasToken(token) {
				t.Error("an ACL or a token works before the confirmation")
			}
			return nil
		}
		r, err := backup.RestoreFrom(ctx, s.client, open(t, readHook{repo.Directory(dir), isOff}), backup.Options{Parallel: 1})
		if must(t, err); !strings.Contains(strings.Join(r.Warnings, " "), "foci confirm-restore") {
			t.Errorf("the warnings are %q", r.Warnings)
		}
		must(t, isOff())
		for _, by := range []account.Pair{ann, annsKey} {
			if text := s.want(403, by, "docs/open/a"); !strings.Contains(text, "foci confirm-restore") {
				t.Errorf("%s gets %s", by.AccessKey, text)
			}
		}
		s.want(200, s.admin, "docs/open/a")
		s.want(404, s.admin, "docs?lifecycle=")
		const all = "policy/docs ownership/docs token/ci secret/admin user/ann user/bob user/cat lifecycle/docs takeover/original"
		s.wantHeld(all)

		// The backup of an unconfirmed cluster has the held items.
		bubble.Sleep(time.Minute) // The server seals the old secrets with its own key.
		dir, s = s.backUp(), s.replace()
		_, err = s.restore(dir)
		must(t, err)
		must(t, isOff())
		s.wantHeld(all)

		if err := held.Confirm(ctx, s.session, held.Choice{Revoke: []string{"user/bop"}}); foci.KindOf(err) != foci.NotFound {
			t.Errorf("a misspelled revocation returns %v", err)
		}
		must(t, account.Users{Session: s.session}.Change(ctx, "cat", func(a *account.Access) { a.Disabled = true }))
		for range 2 {
			s.confirm(held.Choice{Revoke: []string{"user/bob"}, Skip: []string{"lifecycle"}})
			s.wantHeld("lifecycle/docs takeover/original")
		}
		for _, by := range []account.Pair{anonymous, ann, annsKey, adminsKey, s.admin} {
			s.want(200, by, "docs/open/a")
		}
		s.want(200, anonymous, "docs/shared")
		s.want(403, ann, "docs/secret/a")
		s.want(403, bob, "docs/secret/a")
		s.want(403, cat, "docs/secret/a")
		s.confirm(held.Choice{OriginalGone: true})
		s.wantHeld("")
		if !s.hasToken(token) {
			t.Error("the token is missing")
		}
		for _, setting := range []string{"policy", "lifecycle", "ownershipControls"} {
			if got, want := s.do("GET", "docs?"+setting+"=", ""), old.do("GET", "docs?"+setting+"=", ""); got != want {
				t.Errorf("the setting %s is %s, want %s", setting, got, want)
			}
		}
	})
}

func TestInterruptedConfirmationContinues(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := start(t, testserver.Config{})
		ann, bob := old.fillDocs(), old.addUser("bob", "*=r")
		dir, s := old.backUp(), old.replace()
		_, err := s.restore(dir)
		must(t, err)
		runs := 0
		for limit := 10 * time.Microsecond; runs == 0 || err != nil; limit += limit / 4 {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			err = held.Confirm(ctx, s.session, held.Choice{Revoke: []string{"user/bob"}, OriginalGone: true})
			cancel()
			if runs++; limit > time.Minute {
				t.Fatal(err)
			}
		}
		if runs < 3 {
			t.Errorf("only %d runs were needed", runs)
		}
		s.wantHeld("")
		s.want(200, ann, "docs/open/a")
		s.want(200, old.admin, "docs/secret/a")
		s.want(403, bob, "docs/secret/a")
		s.want(200, s.admin, "docs?lifecycle=")
	})
}

func TestLostPolicyKeepsItsBucketClosed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := start(t, testserver.Config{})
		ann := old.fillDocs()
		old.do("PUT", "other", "")
		old.do("PUT", "other/a", "")
		dir, s := old.backUp(), old.replace()
		damage(t, dir, "<damage>")
		if _, err := s.restore(dir); !errors.Is(err, backup.ErrIncomplete) {
			t.Fatal(err)
		}
		s.confirm(held.Choice{})
		s.want(403, ann, "docs/secret/a")
		s.want(200, ann, "other/a")
		if err := s.restorePart(dir, backup.Request{ToBucket: "copy"}); !errors.Is(err, backup.ErrIncomplete) {
			t.Fatal(err)
		}
		s.want(403, ann, "copy/secret/a")
		s.do("PUT", "docs?policy=", docsPolicy)
		s.want(200, ann, "docs/open/a")
	})
}

// Without its pack, a record has no name, so the restore cannot tell which settings the bucket had.
func TestUnnamedLossKeepsBucketsClosed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := start(t, testserver.Config{})
		old.fillDocs()
		dir, s := old.backUp(), old.replace()
		packs, err := filepath.Glob(filepath.Join(dir, "*", "*", "*.pack"))
		must(t, err)
		for _, path := range packs {
			if content, _ := os.ReadFile(path); strings.Contains(string(content), "<damage>") {
				must(t, os.Remove(path))
			}
		}
		if _, err := s.restore(dir); !errors.Is(err, backup.ErrIncomplete) {
			t.Fatal(err)
		}
		s.confirm(held.Choice{})
		if text := s.want(200, s.admin, "docs?policy="); !strings.Contains(text, "PolicyLostInBackup") {
			t.Errorf("the policy is %s", text)
		}
	})
}

func TestRestoreKeepsSettings(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, old := t.Context(), start(t, testserver.Config{Disks: testserver.Machines(1, 4), Redundancy: "2+2"})
		history := &client.Retention{Versions: 10, Age: 720 * time.Hour}
		must(t, old.client.CreateBucket(ctx, "papers", client.BucketOptions{Retention: history, Erasure: client.ErasureOff}))
		must(t, old.client.CreateBucket(ctx, "coded", client.BucketOptions{}))
		must(t, old.client.CreateBucket(ctx, "plain", client.BucketOptions{Erasure: client.ErasureOff}))
		paper := foci.Name{Bucket: "papers", Key: "a"}
		draft, err := old.session.Put(ctx, paper, strings.NewReader("draft"), 5, client.PutOptions{})
		must(t, err)
		_, err = old.session.Put(ctx, paper, strings.NewReader("final"), 5, client.PutOptions{})
		must(t, err)
		for _, q := range []status.ChangeRequest{
			{DefaultCompression: layout.Compression(client.CompressionOn)},
			{Healing: &status.PolicyRequest{DiskDelay: new(3 * time.Hour)}},
			{Risks: &layout.RiskChange{Accept: []string{layout.RiskID("a risk")}}},
		} {
			must(t, peer.Of(old.client).ChangeSetting(ctx, &q))
		}
		bubble.Sleep(2 * time.Minute) // The default retention would have dropped the draft.
		dir := old.backUp()
		settings := func(s *site) []any {
			l := peer.Of(s.client).Layout()
			return []any{l.DefaultCompression, l.Healing.Policy, l.AcceptedRisks, l.Automatic.Replicas, l.Buckets["papers"].HistoryLimit}
		}
		for _, disks := range []int{4, 1} {
			s := start(t, testserver.Config{Disks: testserver.Machines(1, disks), Redundancy: map[int]string{4: "3"}[disks]})
			_, err := s.restore(dir)
			must(t, err)
			if got, want := settings(s), settings(old); !reflect.DeepEqual(got, want) {
				t.Errorf("%d disks: the settings are %+v, want %+v", disks, got, want)
			}
			if code := bucketlayout.DefaultErasureOf(s.client); (code != nil && code.Code == "2+2") != (disks == 4) {
				t.Errorf("%d disks: the default code is %+v", disks, code)
			}
			s.want(200, s.admin, "coded")
			s.want(200, s.admin, "plain")
			o, err := s.session.Get(ctx, paper, client.GetOptions{Version: draft.Version})
			must(t, err)
			must(t, o.Close())
		}
	})
}
