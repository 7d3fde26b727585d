package server

import (
	"testing"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/server/settings"
)

// The chart sets plain_http for a ClusterIP Service, and omits the setting for a LoadBalancer.
func TestPodLeavesPlainHTTPWithItsClusterIP(t *testing.T) {
	for _, earlier := range []string{"", layout.SchemeHTTP} {
		dir, stored := t.TempDir(), layout.Gateways{Scheme: earlier}
		startsPlain := func(plainHTTP *bool) bool {
			s := &Server{isPod: true, settings: settings.Node{Dir: dir, S3: settings.S3{Listen: ":9000", PlainHTTP: plainHTTP}}}
			if err := s.inherit(); err != nil {
				t.Fatal(err)
			}
			if err := s.inherited.save(); err != nil {
				t.Fatal(err)
			}
			f := &listeners{isPod: true, inherited: &s.inherited}
			g, err := f.newGatewayTLS(&s.settings, &s.settings.S3, nil, nil)
			if err != nil {
				t.Fatal(err)
			}
			stored.Scheme = g.nextScheme(stored.Scheme)
			return g.servesPlain(stored)
		}
		if got := startsPlain(nil); got != (earlier != "") {
			t.Errorf("a new pod in a cluster with the scheme %q: plain HTTP is %v", earlier, got)
		}
		if !startsPlain(new(true)) || startsPlain(nil) {
			t.Errorf("a cluster with the scheme %q: want plain HTTP with the setting, and HTTPS after its removal", earlier)
		}
	}
}
