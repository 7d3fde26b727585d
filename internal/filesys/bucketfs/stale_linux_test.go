package bucketfs

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testwait"
)

func TestMaxStaleOpensTheCachedVersion(t *testing.T) {
	t.Parallel()
	f := mountBucket(t, 1, Options{MaxStale: time.Hour})
	f.put("a/b", []byte("old"))
	f.wantContent("a/b", []byte("old"))
	f.put("a/b", []byte("newer"))
	// The test reads nothing, because the kernel may have dropped the content of the replaced version.
	file, err := os.Open(f.path("a/b"))
	f.check(err)
	defer file.Close()
	if info, err := file.Stat(); err != nil || info.Size() != 3 {
		t.Errorf("the open has revalidated the object: %v, %v", info, err)
	}
}

func TestMaxStaleCatchesUp(t *testing.T) {
	t.Parallel()
	f := mountBucket(t, 1, Options{MaxStale: 100 * time.Millisecond, AttrTimeout: time.Hour})
	for _, content := range []string{"one", "two", "three"} {
		f.put("key", []byte(content))
		testwait.Until(t, patience, "the new content", func() error {
			if got, err := os.ReadFile(f.path("key")); string(got) != content {
				return fmt.Errorf("read %q, error %v", got, err)
			}
			return nil
		})
	}
}
