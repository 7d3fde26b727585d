package held_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testserver"
)

func TestOnlyASuccessorIsChosen(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, old := t.Context(), start(t, testserver.Config{})
		save := func(s *site, dir string, buckets ...string) string {
			bubble.Sleep(2 * time.Second)
			r, err := backup.SaveTo(ctx, s.client, repo.Directory(dir), backup.Plan{Buckets: buckets}, backup.Options{})
			must(t, err)
			return r.Backup
		}
		wantChosen := func(dir, id string) {
			t.Helper()
			if got := backup.Summarize(open(t, repo.Directory(dir))).Backup; got != id {
				t.Errorf("backup %s is chosen, want %s", got, id)
			}
		}
		wantRefusal := func(dir, newest string) {
			t.Helper()
			_, err := backup.Choose(ctx, repo.Directory(dir), backup.Choice{})
			if foci.KindOf(err) != foci.Conflict || !regexp.MustCompile(`with --backup `+newest+` .*#\d.* or .*#\d`).MatchString(err.Error()) {
				t.Errorf("got %v, want a refusal that lists %s first", err, newest)
			}
		}
		old.fillDocs()
		earlier, origin, later, s := old.backUp(), old.backUp(), t.TempDir(), old.replace()
		save(old, later)
		_, err := s.restore(origin)
		must(t, err)
		wantRefusal(origin, save(s, origin)) // The restore is not confirmed.

		s.confirm(held.Choice{})
		wantRefusal(origin, save(s, origin)) // The cluster is a trial.

		s.confirm(held.Choice{OriginalGone: true})
		wantChosen(origin, save(s, origin))
		wantRefusal(earlier, save(s, earlier, "docs")) // Only the original has a backup of the whole cluster.
		wantChosen(earlier, save(s, earlier))
		wantRefusal(later, save(s, later)) // The successor lacks the original's last backup.

		wantRefusal(origin, save(old, origin)) // The original is alive.
		wantRefusal(origin, save(s, origin))
	})
}

func TestReplacedSecretOfAnAdministratorStaysInvalid(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := start(t, testserver.Config{})
		old.fillDocs()
		current := account.Pair{AccessKey: old.admin.AccessKey, SecretKey: account.NewSecret()}
		grace := account.Rotation{PreviousEnd: time.Now().Add(account.DefaultGrace)}
		must(t, account.Users{Session: old.session}.Renew(t.Context(), current.AccessKey, current.SecretKey, grace))
		dir, s := old.backUp(), old.replace()
		_, err := s.restore(dir)
		must(t, err)
		s.confirm(held.Choice{})
		s.want(200, current, "docs/secret/a")
		s.want(403, old.admin, "docs/secret/a")
	})
}

func TestRepeatedRestoreSaysThatItHasFinished(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := start(t, testserver.Config{})
		old.fillDocs()
		dir, other, s := old.backUp(), old.backUp(), old.replace()
		_, err := s.restore(dir)
		must(t, err)
		for from, wantFinished := range map[string]bool{dir: true, other: false} {
			if _, err := s.restore(from); err == nil || strings.Contains(err.Error(), "foci confirm-restore") != wantFinished {
				t.Errorf("the second restore returns %v; want the advice to confirm: %v", err, wantFinished)
			}
		}
	})
}
