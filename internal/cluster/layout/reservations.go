package layout

import (
	"math"
	"net/url"
	"strings"

	"github.com/foci-store/foci"
)

// A disk changes its group in three steps:
//
//  1. One change removes the disk's backend, and adds a reservation to the node.
//  2. The backend drains into the rest of its group, and leaves the layout.
//  3. The node empties the directory, and replaces the reservation with a new backend in the target group.
//
// The disk never serves two groups, so no step lowers the number of node or disk failures that a bucket survives.
//
// A reservation is an empty backend in a group that no bucket uses. Its group and its directory name encode the rest of
// the work.

const (
	// reservedGroups is added to the target group to give the group of a reservation.
	reservedGroups = 1_000_000
	// reservationPrefix starts the name of a reservation's directory, which is in the node's directory.
	reservationPrefix = "spread-"
	maxFileName       = 255
)

// Reservation records that a disk is changing its group.
type Reservation struct {
	Backend                // Backend is the empty backend. It has the weight of the old and of the new backend.
	Old     foci.BackendID // Old is the backend that is drained.
	DataDir string         // DataDir is the directory of the old and of the new backend. Empty lets the node choose.
	Target  foci.Group
}

// Reserve returns the reservation that moves a backend's disk to the target group.
func Reserve(old *Backend, dataDir string, target foci.Group) (Backend, error) {
	dir := reservationPrefix + old.ID.String() + "=" + url.QueryEscape(dataDir)
	if len(dir) > maxFileName || target > math.MaxUint32-reservedGroups {
		return Backend{}, refuse(foci.TooLarge, "backend "+old.ID.Short(), "the directory's path or the group's number is too long for an automatic move",
			"move the disk with foci backend remove and foci backend add")
	}
	return Backend{Node: old.Node, Group: reservedGroups + target, Weight: old.Weight, Dir: dir}, nil
}

// Reservation returns the reservation that the backend encodes, if any.
func (b *Backend) Reservation() (Reservation, bool) {
	if b.Group <= reservedGroups {
		return Reservation{}, false
	}
	r, ok := ParseReservationDir(b.Dir)
	r.Backend, r.Target = *b, b.Group-reservedGroups
	return r, ok
}

// ParseReservationDir parses the name of a reservation's directory. It sets only Old and DataDir.
func ParseReservationDir(name string) (r Reservation, ok bool) {
	rest, hasPrefix := strings.CutPrefix(name, reservationPrefix)
	id, escaped, hasDir := strings.Cut(rest, "=")
	dir, err := url.QueryUnescape(escaped)
	if !hasPrefix || !hasDir || err != nil || r.Old.UnmarshalText([]byte(id)) != nil {
		return Reservation{}, false
	}
	r.DataDir = dir
	return r, true
}

// Reservations returns the reservations of all nodes.
func (ms *Members) Reservations() (all []Reservation) {
	for i := range ms.Backends {
		if r, ok := ms.Backends[i].Reservation(); ok {
			all = append(all, r)
		}
	}
	return all
}

// PlannedGroup returns the group to which a backend's disk belongs after all reservations are fulfilled. It returns 0 for
// a backend that a reservation replaces, so that each disk counts once.
func PlannedGroup(b *Backend, reservations []Reservation) foci.Group {
	for i := range reservations {
		switch r := &reservations[i]; b.ID {
		case r.ID:
			return r.Target
		case r.Old:
			return 0
		}
	}
	return b.Group
}
