package settings

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/server/hostenv"
)

// maxPlace is the maximum length of the name of a machine or a zone. Kubernetes has the same limit for its nodes.
const maxPlace = 253

// CheckPlace validates the name of a machine or a zone, which may be empty. The setting argument says where the name
// comes from.
func CheckPlace(setting, name string) error {
	isInvalid := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("-._", r)
	}
	if len(name) > maxPlace || strings.ContainsFunc(name, isInvalid) {
		return foci.Errorf(foci.Invalid, "%s = %.80q: want at most %d letters, digits, '-', '.' and '_'", setting, name, maxPlace)
	}
	return nil
}

// Place returns the node's machine and zone.
func (c *Node) Place(h hostenv.Host) layout.Place {
	if c.Machine != "" {
		return layout.Place{Machine: c.Machine, Zone: c.Zone}
	}
	return layout.Place{Machine: defaultMachine(h.Hostname(), h.Kernel()), Zone: c.Zone}
}

// HiddenMachine is the default machine of every container that hides its host. Such containers may share one host, so
// different names could promise that the data survives the loss of a machine when it does not.
const HiddenMachine = "unknown-container-host"

// defaultMachine returns the name of a machine if the "machine" setting is not given. The kernel's boot ID separates
// cloned machines with equal host names. A container's host name is ignored, because the containers of one machine
// share only the boot ID.
func defaultMachine(hostname string, k hostenv.Kernel) string {
	if k.IsHidden {
		return HiddenMachine
	}
	const suffixBytes = 4
	if k.IsShared && len(k.BootID) > 0 || CheckPlace("", hostname) != nil || len(hostname) > maxPlace-1-2*suffixBytes {
		hostname = ""
	}
	hostname = cmp.Or(hostname, "host")
	if len(k.BootID) == 0 {
		return hostname
	}
	sum := sha256.Sum256(k.BootID)
	return hostname + "-" + hex.EncodeToString(sum[:suffixBytes])
}
