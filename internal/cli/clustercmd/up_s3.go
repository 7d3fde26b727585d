package clustercmd

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/localcluster"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/transport/auth"
)

// s3Access holds the endpoint and key pair that an S3 client needs for a local cluster.
type s3Access struct {
	Endpoint string `json:"endpoint"`
	CA       string `json:"ca,omitempty"` // CA is the file that clients must trust, or empty for plain HTTP.
	account.Pair
}

// localClient is the name of the S3 client of a local cluster.
const localClient = "foci"

// s3Of returns the S3 settings of a local cluster, or nil if it does not serve S3.
func s3Of(l *localcluster.Spec, nodes []localcluster.Node) *s3Access {
	for _, n := range nodes {
		if n.S3 == "" {
			continue
		}
		key := account.Open
		if l.Key {
			var err error
			if key, err = auth.LoadKey(files.OS(), filepath.Join(l.Dir, credential.KeyFile)); err != nil {
				return nil // The cluster keeps running without printed S3 settings; its nodes have already loaded the key.
			}
		}
		pair, err := account.NewPair(key, localClient, rights.Data())
		if err != nil {
			return nil
		}
		return &s3Access{s3URL(&n), n.S3CA, pair}
	}
	return nil
}

// s3URL returns the URL at which this machine reaches the gateway of a local node.
func s3URL(n *localcluster.Node) string {
	if n.S3CA == "" {
		return "http://" + n.S3
	}
	// No certificate is valid for a wildcard such as 0.0.0.0.
	if host, port, _ := net.SplitHostPort(n.S3); net.ParseIP(host).IsUnspecified() {
		return "https://localhost:" + port
	}
	return "https://" + n.S3
}

// printS3 prints how to configure S3 clients. If s is nil, it reports that the requested address is
// in use.
func printS3(a *command.App, s *s3Access, requestedAddr string) error {
	switch {
	case s == nil && requestedAddr == "":
		return nil
	case s == nil:
		return a.Line("S3 is not served, because %s is in use: choose another address with --s3", requestedAddr)
	}
	for _, line := range []string{
		"",
		"S3 clients are served at %[1]s:",
		"",
		"  export AWS_ENDPOINT_URL=%[1]s AWS_DEFAULT_REGION=us-east-1",
		"  export AWS_ACCESS_KEY_ID=%[2]s",
		"  export AWS_SECRET_ACCESS_KEY=%[3]s",
		"",
		"The aws CLI (2.13+) and the SDKs read these variables. For rclone and mc, run:",
		"",
		"  rclone config create foci s3 provider=Other env_auth=true \\",
		"    endpoint=$AWS_ENDPOINT_URL",
		"  mc alias set foci $AWS_ENDPOINT_URL $AWS_ACCESS_KEY_ID $AWS_SECRET_ACCESS_KEY",
		"",
	} {
		if strings.Contains(line, "%") {
			line = fmt.Sprintf(line, s.Endpoint, s.AccessKey, s.SecretKey)
		}
		if err := a.Line("%s", line); err != nil {
			return err
		}
	}
	if s.CA != "" {
		return a.Line("S3 clients must trust %[1]s: for aws, set AWS_CA_BUNDLE=%[1]s; for other clients, see foci help s3-ca", s.CA)
	}
	return nil
}
