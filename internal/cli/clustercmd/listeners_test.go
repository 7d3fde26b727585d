package clustercmd_test

import (
	"testing"

	"github.com/foci-store/foci/internal/server"
	"github.com/foci-store/foci/internal/testing/clitest"
)

func TestS3CertificateFromEveryEditor(t *testing.T) {
	clitest.InitTLS(t)
	for _, path := range []string{"node-a.pem", "node-a.key"} {
		clitest.SameFromEveryEditor(t, path, func() (any, error) {
			pair, err := server.LoadKeyPair("node-a.pem", "node-a.key")
			return pair.Certificate, err
		})
	}
}
