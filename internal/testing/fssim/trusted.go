package fssim

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// trustedName is a name that a host's kernel would use without a lookup.
type trustedName struct {
	item
	session fsformat.SessionID
	until   time.Duration
}

// trust checks and records the name that a lookup has found, if the host may cache the name.
func (c *call) trust(it item, a mount.Attr) {
	h := c.host
	if a.NameValid == 0 || h.unnoticed > 0 || h.MaxStale > 0 { // With MaxStale, the check of the lookup already covers the name.
		return
	}
	if found, _ := c.history.current().Lookup(fsmodel.Ino(it.ino), it.name); ino(found) != a.Ino {
		c.fail("%v lets the kernel cache an outdated name", c)
	}
	session, _ := h.machine.Position()
	h.trusted = slices.DeleteFunc(h.trusted, func(n trustedName) bool { return n.until <= c.Now })
	h.trusted = append(h.trusted, trustedName{it, session, c.Now + a.NameValid})
}

// checkTrusted fails if a change removes or replaces a name that another host trusts.
func (c *call) checkTrusted(before, after *fsmodel.FS) {
	for _, h := range c.hosts {
		for _, n := range h.trusted {
			if h == c.host || n.until <= c.Now || c.history.session(n.session).ended {
				continue
			}
			old, missing := before.Lookup(fsmodel.Ino(n.ino), n.name)
			if found, _ := after.Lookup(fsmodel.Ino(n.ino), n.name); missing == nil && found != old {
				c.fail("%v changed a name that %v trusts until %v", c, h, n.until)
			}
		}
	}
}
