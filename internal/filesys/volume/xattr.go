package volume

import (
	"strings"

	"github.com/foci-store/foci/internal/core/mount"
)

// CheckXattr refuses the namespaces that a mount does not implement. These include "system.", which holds
// access control lists: the kernel would not enforce a list that was merely stored.
func CheckXattr(name string) error {
	space, rest, ok := strings.Cut(name, ".")
	switch {
	case !ok || space != "user" && space != "trusted" && space != "security":
		return mount.EOPNOTSUPP
	case rest == "":
		return mount.EINVAL
	}
	return nil
}
