package container

import (
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/server/settings"
)

func TestRefusedAddresses(t *testing.T) {
	for addresses, want := range map[string]string{
		"192.0.2.7:9000":    "port 9000 belongs to S3",
		"127.0.0.1:9001":    "port 9001 belongs to the console",
		":9000":             "give --addr 0.0.0.0 without a port",
		"0.0.0.0 192.0.2.7": "give it alone",
	} {
		s := firstStart{root: t.TempDir(), addresses: strings.Fields(addresses)}
		_, err := s.run(t, "dev1")
		wantError(t, addresses, err, want)
		s.addresses = nil
		wantAddress(t, s, "127.0.0.1:1025:2-0")
	}
	joins := func(e *environment) { e.join, _ = []string{"127.0.0.1:1"}, e.parse(envClusterKey, keyText(1)) }
	_, err := firstStart{root: t.TempDir(), addresses: []string{"0.0.0.0"}, change: joins}.run(t, "dev1")
	wantError(t, "a join", err, "only a single machine")
}

func wantAddress(t *testing.T, s firstStart, want string) *Node {
	t.Helper()
	n, err := s.run(t, "dev1")
	must(t, err)
	if got := n.config.Addresses[0]; got != (settings.Address{Addr: want}) {
		t.Errorf("the address is %+v, want %s", got, want)
	}
	return n
}

func TestFailedStartForgetsItsAddress(t *testing.T) {
	plain := firstStart{root: t.TempDir()}
	with := func(address string) *Node {
		n, err := firstStart{root: plain.root, addresses: []string{address}}.run(t, "dev1")
		must(t, err)
		return n
	}
	must(t, with("127.0.0.2").ForgetAddresses()) // This start creates the layout, which then has the address too.
	wantAddress(t, plain, "127.0.0.1:1025:2-0")
	with("127.0.0.3")
	must(t, with("0.0.0.0").ForgetAddresses())
	wantAddress(t, plain, "127.0.0.3:1025:2-0")
}
