package importer

import (
	"archive/zip"
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
)

// recordedAccount is a response of MinIO RELEASE.2024-02-06 to info-service-account, for the secret "rootpassword".
var recordedAccount, _ = base64.StdEncoding.DecodeString(`
hOQkb55uLBeATFl9kuHX2RS/tkdhoket68ZWg+s2X8cAWXRas0w9g18QMivpwsOeU9Y+3mCl1dBQQnaRE6Cu1qVubDEcdKZj/l1xpF2kmo8648DOadQqxn+8
PXfN51sr2CylOTBDxoLaLGamVO+uEOcfdU7WnPbUwiROyYESwT/+WhEG6rFg16Xw3jhndqqBN87BxjmEwoKsvqQd068pEyKLLXUPXluuAr+M7OpBwG7yBavs
Bl8S9G493/oMoo3ZHX7O1gCAFtCFo8FcDFQ/EpvANs43joJOAfveJC0K7ufENL8D23phKhtesaNYQRt5QhGXnKjMNkMLBzK/2H+hDEiLf6FHAbP+CbSlB1l+
Inh/v89NmGcq1UmKkrKF7Me4PjNdNkC4B45FgmZA9BnL+8Y1S6GcNgy5atM0r/K7mKKso9haZI8PR3CsZeI5tXZXf7/UI4NIUf3VXJv12lmM`)

var recordedExpiry = time.Date(2027, time.January, 11, 20, 41, 25, 0, time.UTC)

// exportOldMinIO makes the store export the user ann and her service accounts, as RELEASE.2024-02-06 does. The map has the
// inline policy of each access key.
func (m *imitation) exportOldMinIO(keys map[string]string) {
	var accounts []string
	for access, policy := range keys {
		accounts = append(accounts, fmt.Sprintf(`%q:{"parent":"ann","secretKey":"secret-of-key","claims":null,"sessionPolicy":%s,"status":"on"}`, access, policy))
	}
	var archive strings.Builder
	w := zip.NewWriter(&archive)
	for name, members := range map[string]string{
		"users": `"ann":{"secretKey":"secret-of-ann","status":"enabled"}`, "svcaccts": strings.Join(accounts, ","),
		"policies": "", "groups": "", "user_mappings": "", "group_mappings": "", "stsuser_mappings": "",
	} {
		f, err := w.Create("iam-assets/" + name + ".json")
		must(m.t, err)
		_, err = io.WriteString(f, "{"+members+"}")
		must(m.t, err)
	}
	must(m.t, w.Close())
	m.server = "MinIO"
	m.set("export-iam", archive.String())
}

func (m *imitation) keys() map[string]account.Key {
	all, err := account.Users{Session: m.session}.Keys(m.t.Context(), "ann")
	must(m.t, err)
	keys := map[string]account.Key{}
	for _, k := range all {
		keys[k.AccessKey] = k
	}
	return keys
}

func TestServiceAccountsOfOldMinIO(t *testing.T) {
	imitate(t, otherHost, func(m *imitation) {
		policies := map[string]string{"from-mc": "null", "from-console": `{"Version":"","Statement":null}`, "refused": `{"Version":"2012-10-17","Statement":[]}`}
		m.exportOldMinIO(policies)
		m.set("info-service-accountrefused", "a damaged response")
		m.run(3, "failed service account from-mc: the key arrives disabled, because its expiry is unknown")
		for access := range policies {
			if !m.keys()[access].Disabled {
				m.t.Errorf("%s is enabled without a known expiry", access)
			}
			m.set("info-service-account"+access, string(recordedAccount))
		}
		m.run(0)
		for access := range policies {
			k := m.keys()[access]
			if k.Disabled || !k.Expires.Equal(recordedExpiry) || (len(k.Policies) > 0) != (access == "refused") {
				m.t.Errorf("%s: disabled is %v, the expiry is %v, and the policies are %q", access, k.Disabled, k.Expires, k.Policies)
			}
		}
	})
}

// A run that cannot see MinIO's revocations must not succeed.
func TestRefusedExportAfterAnImport(t *testing.T) {
	imitate(t, otherHost, func(m *imitation) {
		m.server = "MinIO"
		m.run(0, "omitted users and policies")
		m.exportOldMinIO(nil)
		m.run(0, "copied user ann")
		m.set("export-iam", refusal)
		m.run(1, "failed users and policies")
		m.server = "nginx"
		m.run(1, "failed users and policies")
	})
}

// Only the recorded document is authentic, and no input causes a panic.
func FuzzUnseal(f *testing.F) {
	f.Add(recordedAccount)
	f.Add(recordedAccount[:len(recordedAccount)-1])
	f.Fuzz(func(t *testing.T, document []byte) {
		if _, err := unseal(document, "rootpassword"); (err == nil) != bytes.Equal(document, recordedAccount) {
			t.Errorf("the error is %v", err)
		}
	})
}
