package placement

import (
	"errors"
	"slices"
)

// These errors say why a slot cannot get a disk.
var (
	ErrTooFewDisks = errors.New("every replica and shard of an object needs its own disk, and too few disks are left")
	ErrNoRoom      = errors.New("the other disks have too little room")
	ErrTolerance   = errors.New("the cluster would survive fewer failures")
)

// Fill returns the cluster with a disk for every slot whose owner is [NoDisk]. All other slots keep their disks.
func (c *Cluster) Fill() (*Cluster, error) {
	for _, r := range c.Ranges {
		for g := range r.Owners {
			for d := 0; r.Owners[g] == NoDisk; d++ {
				if d == len(c.Disks) {
					return nil, ErrTooFewDisks
				}
				if !slices.Contains(r.Owners, d) {
					r.Owners[g] = d
				}
			}
		}
	}
	return c, nil
}

// Evacuate returns moves that take the slots off the leaving disks, and moves no other slot. If some slots must stay,
// it returns the possible moves together with the reason.
func (c *Cluster) Evacuate() ([]Move, error) { return nil, nil }

// Next returns the next round of moves, which empty the leaving disks, raise the tolerance and even out the disks. The
// moves are safe in any order, and if any of them is canceled. No moves and no error mean that the placement is final.
// An error says why no move is possible although a disk has yet to leave, or a higher tolerance lacks room.
func (c *Cluster) Next() ([]Move, error) { return nil, nil }

// Settle returns the cluster after all rounds of [Cluster.Next], their moves, and the error of the last round.
func (c *Cluster) Settle() (*Cluster, []Move, error) { return c, nil, nil }

// Space describes the capacity of a cluster for the buckets of one set.
type Space struct {
	Usable float64 // Usable is how many bytes of objects fit before the first disk is full.
	// Limiting lists the disks that fill up first, if they leave a notable part of the other disks unusable.
	Limiting []int
	Unusable float64 // Unusable is how many bytes of the disks are still free when the first disk is full.
}

// Space returns the capacity of the present placement, assuming that the cluster stores only buckets of the given set.
func (c *Cluster) Space(set int) Space { return Space{} }
