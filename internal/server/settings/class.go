package settings

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Class holds the settings of one traffic class.
type Class struct {
	// DSCP is the value, from 0 to 63, with which the class's IP packets are marked. 0 keeps the
	// default marking.
	DSCP int `toml:"dscp,omitempty"`

	// Compress is zstd (smaller), lz4 (faster) or off, the default. It applies to bodies over 4 KiB
	// as long as it saves at least 10 %, and helps on networks slower than a few Gbit/s.
	Compress string `toml:"compress,omitempty"`

	// Tables lists the preferred route tables, best first. Other tables are used only if none of
	// these works. Tables in a nested list have equal rank, like 0 and 1 in [[0, 1], 2]: bulk and
	// recovery use them together, in proportion to their measured rates. The default is the order of
	// a node's addresses.
	Tables []any `toml:"tables,omitempty"`

	// Queue limits the bytes of queued and in-flight requests to one peer. Further requests fail
	// with Busy. The default is 128MiB.
	Queue Size `toml:"queue,omitempty"`
}

// mesh converts the settings of each class to its mesh configuration.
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
	case s.Queue < 0 || s.Queue > 0 && s.Queue < minQueue:
		return m, foci.Errorf(foci.Invalid, "queue = %v: want at least %v, or 0 for the default", s.Queue, Size(minQueue))
	}
	m = mesh.ClassConfig{DSCP: uint8(s.DSCP), QueueBytes: int64(s.Queue)}
	if m.Tables, err = parseRankedTables(s.Tables); err != nil {
		return m, err
	}
	m.Compress, err = mesh.ParseCompression(s.Compress)
	return m, err
}

// parseRankedTables parses a tables setting such as [[0, 1], 2].
func parseRankedTables(list []any) (foci.Tables, error) {
	var all foci.Tables
	for _, v := range list {
		sameRank, ok := v.([]any)
		if !ok {
			sameRank = []any{v}
		}
		var rank []foci.Table
		for _, v := range sameRank {
			n, ok := v.(int64)
			if !ok || n < 0 || n >= foci.MaxTable {
				return nil, foci.Errorf(foci.Invalid, "tables: %.40v, want numbers below %d, best first; put tables of equal rank in a nested list, like [[0, 1], 2]", v, foci.MaxTable)
			}
			rank = append(rank, foci.Table(n))
		}
		if len(rank) == 0 {
			return nil, foci.Errorf(foci.Invalid, "tables: a nested list is empty; remove it or add a route table")
		}
		all = append(all, rank)
	}
	return all, all.Check()
}

// minQueue is the minimum queue size of a class, because one chunk must fit in the queue.
const minQueue = foci.MaxPayload
