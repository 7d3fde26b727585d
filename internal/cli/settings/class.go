package settings

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Class is what is particular to the connections of one class.
type Class struct {
	// DSCP marks the class's packets for the network, 0 to 63. 0: as usual.
	DSCP int `toml:"dscp,omitempty"`

	// Compress is zstd, which makes smaller, or lz4, which is faster: for bodies
	// over 4 KiB, while that takes off a tenth at least. It pays on networks of
	// less than some Gbit/s. Empty: off.
	Compress string `toml:"compress,omitempty"`

	// Tables are the route tables by which the class goes, best first; the others
	// serve when none of these does. Those in a list of their own are equally good, as 0
	// and 1 in [[0, 1], 2]: bulk and recovery use them together, each by its measured
	// rate. Empty: in the order of a node's addresses.
	Tables []any `toml:"tables,omitempty"`

	// Queue is the most bytes of the class's requests that are under way, or wait
	// to be, to one peer; over it the caller gets Busy. Empty: 128MiB.
	Queue Size `toml:"queue,omitempty"`
}

// mesh is what the settings mean to a node, by class.
func (c *Classes) mesh() (all [foci.NumClasses]mesh.ClassConfig, err error) {
	for class, s := range c.perClass() {
		if all[class], err = s.mesh(); err != nil {
			return all, foci.Errorf(foci.Invalid, "class.%v.%w", foci.Class(class), err)
		}
	}
	return all, nil
}

func (s *Class) mesh() (m mesh.ClassConfig, err error) {
	switch {
	case s.DSCP < 0 || s.DSCP > mesh.MaxDSCP:
		return m, foci.Errorf(foci.Invalid, "dscp = %d: want 0 to %d", s.DSCP, mesh.MaxDSCP)
	case s.Queue < 0 || s.Queue > 0 && s.Queue < leastQueue:
		return m, foci.Errorf(foci.Invalid, "queue = %v: want at least %v, or 0 for the usual size", s.Queue, Size(leastQueue))
	}
	m = mesh.ClassConfig{DSCP: uint8(s.DSCP), QueueBytes: int64(s.Queue)}
	if m.Tables, err = ranked(s.Tables); err != nil {
		return m, err
	}
	m.Compress, err = mesh.ParseCompression(s.Compress)
	return m, err
}

// ranked reads tables = [[0, 1], 2].
func ranked(list []any) (foci.Tables, error) {
	var all foci.Tables
	for _, v := range list {
		alike, ok := v.([]any)
		if !ok {
			alike = []any{v}
		}
		var rank []foci.Table
		for _, v := range alike {
			n, ok := v.(int64)
			if !ok || n < 0 || n >= foci.MaxTable {
				return nil, foci.Errorf(foci.Invalid, "tables: %.40v, want numbers below %d, the best first; equally good ones in a list of their own, like [[0, 1], 2]", v, foci.MaxTable)
			}
			rank = append(rank, foci.Table(n))
		}
		if len(rank) == 0 {
			return nil, foci.Errorf(foci.Invalid, "tables: an empty list")
		}
		all = append(all, rank)
	}
	return all, all.Check()
}

// leastQueue is the smallest queue of a class: a chunk must fit.
const leastQueue = foci.MaxPayload
