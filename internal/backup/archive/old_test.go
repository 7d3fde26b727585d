package archive

import (
	"testing"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// Release 0.8.0 has written this manifest. Its checksum covers fields that new manifests lack.
func TestOldManifestKeepsItsChecksum(t *testing.T) {
	m, err := readManifestFile(vfs.OS(), "testdata", "manifest_0.8.0.json")
	if err != nil {
		t.Fatal(err)
	}
	if !m.Protection || !m.RestrictedUsers || !m.Compression || m.FileSystem("old") == nil {
		t.Errorf("the manifest is %+v", m.Description)
	}
}
