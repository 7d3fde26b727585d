package backup

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/s3/account"
)

// Release 0.5.0 reads single backups up to format 5, and the manifests of a repository up to format 1.
func TestOldReleasesRefuseBackupsWithRestrictedUsers(t *testing.T) {
	t.Parallel()
	_, c := start(t, 1, 1)
	ctx, users := t.Context(), account.Users{Session: c.Session(client.SessionOptions{})}
	check[any](t)(nil, users.Create(ctx, "ann", account.Access{}, account.NewSecret()))
	formatOf := func(path string) int {
		var m struct{ Format int }
		check[any](t)(nil, json.Unmarshal(check[[]byte](t)(os.ReadFile(path)), &m))
		return m.Format
	}
	shared := t.TempDir()
	for _, a := range []account.Access{{}, {Disabled: true}, {Policies: []string{"read-only"}}, {}} {
		check[any](t)(nil, users.Change(ctx, "ann", func(has *account.Access) { *has = a }))
		single := t.TempDir()
		check[Report](t)(Save(ctx, c, single, Options{}))
		saveTo(t, c, repo.Directory(shared), Plan{})
		manifests := check[[]string](t)(filepath.Glob(filepath.Join(shared, "backups", "*.json")))
		inSingle, inRepository := formatOf(filepath.Join(single, archive.ManifestName)), formatOf(manifests[len(manifests)-1])
		if want := a.Disabled || a.Policies != nil; inSingle > 5 != want || inRepository > 1 != want {
			t.Errorf("with the user %+v, the formats are %d and %d", a, inSingle, inRepository)
		}
		check[Source](t)(OpenDirectory(single, Options{}))
		open(t, repo.Directory(shared), "")
	}
}
