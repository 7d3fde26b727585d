//go:build unix

package clustercmd_test

import (
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/cli/clustercmd"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestBrokenConfigurationAsAdvised(t *testing.T) {
	testmain.Slow(t)
	serveAudited(t)
	w, good := lapseWatch{t: t, kind: doctor.Restart}, clitest.ReadFile(t, "foci.toml")
	clitest.WriteFile(t, "foci.toml", append([]byte("misspelled = 1\n"), good...))
	w.await("the configuration file foci.toml cannot be used")
	clitest.WantOutput(t, true, "line 1: unknown key.*misspelled", "events")
	clitest.WriteFile(t, "foci.toml", good)
	w.await("")
}

// Every configuration that the rehearsal rejects must also stop a real start.
func TestRehearsalAgreesWithServe(t *testing.T) {
	serveAudited(t).stop()
	good := string(clitest.ReadFile(t, "foci.toml"))
	rehearse, err := clustercmd.Rehearsal()
	if err != nil {
		t.Fatal(err)
	}
	clitest.WriteLoopbackKeyPair(t, "new.crt", "new.key")
	for config, want := range map[string]string{
		good + "cert = 'new.crt'\nkey = 'new.key'":      "",
		good + "cert = 'new.crt'\nkey = 'gone'":         "the certificate new.crt or its key",
		good + "[encryption]\nmaster_key_file = 'gone'": "the master key file gone",
		strings.Replace(good, "'token'", "'gone'", 1):   "the metrics token gone",
		strings.Replace(good, "cluster.key", "gone", 1): "the configuration file foci.toml",
		"cluster = 'other'\n" + good:                    "the configuration file foci.toml",
	} {
		clitest.WriteFile(t, "foci.toml", []byte(config))
		if what, err := rehearse(); what != want {
			t.Errorf("the rehearsal blames %q (%v), want %q, for:\n%s", what, err, want, config)
		} else if want != "" {
			clitest.WantOutput(t, false, "gone|other", "serve")
		}
	}
}
