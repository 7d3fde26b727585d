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

func manifestFormat(t *testing.T, path string) int {
	var m struct{ Format int }
	check[any](t)(nil, json.Unmarshal(check[[]byte](t)(os.ReadFile(path)), &m))
	return m.Format
}

// newestFormat returns the format of the newest manifest in a repository.
func newestFormat(t *testing.T, dir string) int {
	manifests := check[[]string](t)(filepath.Glob(filepath.Join(dir, "backups", "*.json")))
	return manifestFormat(t, manifests[len(manifests)-1])
}

// Release 0.5.0 reads single backups up to format 5, and the manifests of a repository up to format 1.
func TestOldReleasesRefuseBackupsWithRestrictedUsers(t *testing.T) {
	t.Parallel()
	_, c := start(t, 1, 1)
	ctx, users := t.Context(), account.Users{Session: c.Session(client.SessionOptions{})}
	check[any](t)(nil, users.Create(ctx, "ann", account.Access{}, account.NewSecret()))
	shared := t.TempDir()
	for _, a := range []account.Access{{}, {Disabled: true}, {Policies: []string{"read-only"}}, {}} {
		check[any](t)(nil, users.Change(ctx, "ann", func(has *account.Access) { *has = a }))
		single := t.TempDir()
		check[Report](t)(Save(ctx, c, single, Options{}))
		saveTo(t, c, repo.Directory(shared), Plan{})
		inSingle, inRepository := manifestFormat(t, filepath.Join(single, archive.ManifestName)), newestFormat(t, shared)
		if want := a.Disabled || a.Policies != nil; inSingle > 5 != want || inRepository > 1 != want {
			t.Errorf("with the user %+v, the formats are %d and %d", a, inSingle, inRepository)
		}
		check[Source](t)(OpenDirectory(single, Options{}))
		open(t, repo.Directory(shared), "")
	}
}
