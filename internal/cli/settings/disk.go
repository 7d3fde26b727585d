package settings

import (
	"time"

	"github.com/foci-store/foci"
)

// Disk is the [disk] section of the configuration file.
type Disk struct {
	// HungAfter is how long an I/O call may wait on a disk that shows no progress, before the
	// disk is taken out of service. It ranges from 1s to 1h; the default is 10s.
	HungAfter Duration `toml:"hung_after,omitempty"`
}

func (d *Disk) check() error {
	if after := time.Duration(d.HungAfter); after != 0 && (after < time.Second || after > time.Hour) {
		return foci.Errorf(foci.Invalid, "disk.hung_after = %v: want 1s to 1h, or omit it for the default of 10s", after)
	}
	return nil
}
