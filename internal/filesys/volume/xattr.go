package volume

import (
	"strings"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// CheckXattr refuses the namespaces that a mount does not implement. Of "system.", it accepts only the POSIX ACLs.
func CheckXattr(name string) error {
	space, rest, ok := strings.Cut(name, ".")
	switch {
	case fsformat.IsACL(name):
	case !ok || space != "user" && space != "trusted" && space != "security":
		return mount.EOPNOTSUPP
	case rest == "":
		return mount.EINVAL
	}
	return nil
}
