package backup

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Until an upgrade is finalized, manifests have no list of omissions. A policy must still remove old backups.
func TestPolicyWithMirroredFileSystemBelowLevel4(t *testing.T) {
	t.Parallel()
	_, c := startAt(t, new(feature.Recovery), 1, 1, nil)
	ctx, dir := t.Context(), t.TempDir()
	store, replica := repo.Directory(dir), foci.Name{Bucket: home, Key: volume.ReplicaKey}
	s := c.Session(client.SessionOptions{FileSystem: client.FileSystemAccepted})
	must(t, volume.Create(ctx, c, home, volume.CreateOptions{Format: fsformat.Format2})) // A mirror requires format 2.
	saveTo(t, c, store, Plan{})
	put(t, s, replica, nil)
	second, _ := saveTo(t, c, store, Plan{})
	third, _ := saveTo(t, c, store, Plan{})
	if ids := selected(t, store, repo.Policy{Keep: 1}); !slices.Equal(ids, []string{second.Backup}) || !third.Incomplete {
		t.Errorf("the policy removes %q, want only the second backup; the third is %+v", ids, third)
	}
	if holds(t, dir, `"omissions"`) || holds(t, dir, `"crc32c"`) {
		t.Error("a manifest has a field of feature level 4")
	}

	check[foci.Version](t)(s.Remove(ctx, replica))
	promoted, _ := saveTo(t, c, store, Plan{})
	if ids := selected(t, store, repo.Policy{Keep: 1}); len(ids) != 3 || len(promoted.FileSystems) != 1 {
		t.Errorf("after the backup %+v, the policy removes %q", promoted, ids)
	}
}
