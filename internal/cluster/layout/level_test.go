package layout

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// atLevel returns the layout of a cluster that an older release has created.
func atLevel(t *testing.T, level feature.Level) *Layout {
	l := made(t, plan(3, 3))
	l.StoredLevel = StoreLevel(level)
	return l
}

func encoded(t *testing.T, l *Layout) string {
	t.Helper()
	text, err := l.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEachLevelIsStoredAsItsReleaseExpects(t *testing.T) {
	fields := []string{"needs_release_with_object_model", "needs_release_with_encryption_and_object_lock", "needs_release_with_feature_level"}
	for level := range feature.Newest + 1 {
		text := encoded(t, atLevel(t, level))
		for i, field := range fields {
			if has := strings.Contains(text, field); has != (int(level) > i) {
				t.Errorf("level %d: the layout has %s: %t", level, field, has)
			}
		}
		l := must(t)(Parse([]byte(text)))
		if lowered := must(t)(l.EditLevel().Raise(feature.Base)); l.Level() != level || lowered.Level() != level {
			t.Errorf("level %d is read as %d, and a request for level 0 makes it %d", level, l.Level(), lowered.Level())
		}
	}
}

func TestOlderClientsComputeTheSameChecksum(t *testing.T) {
	l := must(t)(made(t, plan(3, 3)).EditBuckets().CreateFileSystem("home", nil))
	if l.Level() != feature.Newest || l.ForProtocol(wire.MaxProtocol) != l {
		t.Fatalf("a new cluster has level %d, or this release gets a reduced layout", l.Level())
	}
	for protocol := uint16(1); protocol < feature.Newest.Info().Protocol; protocol++ {
		r := must(t)(Parse([]byte(encoded(t, l.ForProtocol(protocol)))))
		if !r.IsReduced() || r.sum() != l.sum() || r.Level() == l.Level() {
			t.Errorf("protocol %d: reduced %t, level %d, checksum %x, want %x", protocol, r.IsReduced(), r.Level(), r.sum(), l.sum())
		}
	}
}

func TestLayoutOfANewerReleaseNamesItsLevel(t *testing.T) {
	text := encoded(t, atLevel(t, 200))
	for _, text := range []string{text, `{"later": 1,` + text[1:]} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), "feature level 200") {
			t.Errorf("got %v, want an error that names the level", err)
		}
	}
}

func TestKeeperRecoveryKeepsTheHighestLevel(t *testing.T) {
	if l := atLevel(t, feature.Base).EditKeys().WithKeysOf(atLevel(t, feature.Newest), nil); l.Level() != feature.Newest {
		t.Errorf("the recovered layout has level %d", l.Level())
	}
}

func TestRemovingLostNodesNeedsTheFinalizedUpgrade(t *testing.T) {
	l := atLevel(t, feature.Protection)
	if _, err := l.EditMembers().RemoveLostNodes([]foci.NodeID{l.Nodes[0].ID}); err == nil || !strings.Contains(err.Error(), "foci upgrade finalize") {
		t.Errorf("got %v, want an error that names the command", err)
	}
}

func TestFileSystemFormat(t *testing.T) {
	finalized := must(t)(atLevel(t, feature.Protection).EditLevel().Raise(feature.Newest))
	created := must(t)(Parse([]byte(encoded(t, must(t)(made(t, plan(3, 3)).EditBuckets().CreateFileSystem("home", nil))))))
	if a, b := finalized.DefaultFileSystemFormat("home"), created.DefaultFileSystemFormat("home"); a != 1 || b != 2 {
		t.Errorf("the default format is %d in an upgraded cluster and %d in a new cluster", a, b)
	}
	for _, c := range []BucketChange{{Name: "plain", FileSystemFormat: 2}, {Name: "home", FileSystemFormat: 3}} {
		if _, err := created.EditBuckets().SetBucket(&c); err == nil {
			t.Errorf("%+v was accepted", c)
		}
	}
	l := must(t)(created.EditBuckets().SetBucket(&BucketChange{Name: "home", FileSystemFormat: 2}))
	if text := encoded(t, l.ForProtocol(6)); strings.Contains(text, "file_system_format") || strings.Contains(text, "feature_level") {
		t.Errorf("a client of 0.4.0 gets unknown fields:\n%s", text)
	}
	if b := must(t)(l.EditBuckets().SetBucket(&BucketChange{Name: "home", QuotaBytes: new(int64(1))})).Buckets["home"]; b.FileSystemFormat != 2 {
		t.Errorf("after a change of the quota: %+v", b)
	}
}
