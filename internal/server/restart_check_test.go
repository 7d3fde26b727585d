package server

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Every configuration that the rehearsal rejects must also stop a real start.
func TestRehearsalAgreesWithStart(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name string, text []byte) {
		if err := os.WriteFile(name, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pair, err := newSelfSigned([]string{"127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	good := fmt.Sprintf("key = 'cluster.key'\nmetrics = '127.0.0.1:0'\nmetrics_token = 'token'\n"+
		"[[address]]\naddr = '%s:2-0'\n[[backend]]\ndir = 'disk'\ngroup = 1\n[s3]\nlisten = '127.0.0.1:0'\n", testports.Addr(t))
	write("new.pem", pair)
	write("token", []byte("a-token-for-the-metrics"))
	write("cluster.key", auth.Key{1}.Text())
	write("foci.toml", []byte(good))
	cfg := Config{Log: t.Output()}
	s, err := Start(t.Context(), cfg)
	if err == nil {
		err = s.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	for config, want := range map[string]string{
		good + "cert = 'new.pem'\nkey = 'new.pem'":      "",
		good + "cert = 'new.pem'\nkey = 'gone'":         "the certificate new.pem or its key",
		good + "[encryption]\nmaster_key_file = 'gone'": "the master key file gone",
		strings.Replace(good, "'token'", "'gone'", 1):   "the metrics token gone",
		strings.Replace(good, "cluster.key", "gone", 1): "the configuration file foci.toml",
		"disks = ['disk']\n" + good:                     "the configuration file foci.toml",
		"disks = ['disk']\ninsecure = true\ndir = '.'":  "the configuration file foci.toml",
		"disks = []\nallow_system_disk = true\n" + good: "the configuration file foci.toml",
		"cluster = 'other'\n" + good:                    "the configuration file foci.toml",
	} {
		write("foci.toml", []byte(config))
		if what, err := s.rehearseStart(); what != want {
			t.Errorf("the rehearsal blames %q (%v), want %q, for:\n%s", what, err, want, config)
		}
		started, err := Start(t.Context(), cfg)
		if err == nil {
			err = started.Close()
		}
		if (want != "") != regexp.MustCompile("gone|other|list of disks").MatchString(fmt.Sprint(err)) {
			t.Errorf("the start ends with %v for:\n%s", err, config)
		}
	}
}
