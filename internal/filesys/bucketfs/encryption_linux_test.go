package bucketfs

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/foci-store/foci/client"
)

func TestMountDecryptsButRefusesCustomerKeys(t *testing.T) {
	t.Parallel()
	f := mountBucket(t, 1, Options{})
	for key, e := range map[string]client.Encryption{"server": {Key: client.DefaultKey}, "customer": {Customer: true}} {
		f.session = f.session.With(client.SessionOptions{Encryption: e})
		f.put(key, []byte("content"))
	}
	f.wantContent("server", []byte("content"))
	if got, err := os.ReadFile(f.path("customer")); !errors.Is(err, syscall.EACCES) {
		t.Errorf("read %q, %v", got, err)
	}
}
