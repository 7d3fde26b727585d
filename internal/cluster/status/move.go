package status

import (
	"encoding/json"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// Move is a backend that takes over a part of its group's ring, as its node sees it.
type Move struct {
	Backend foci.BackendID `json:"backend"`
	Group   foci.Group     `json:"group"`
	Lost    bool           `json:"lost,omitempty"`    // its former directory is: it takes over all that it had
	Merging bool           `json:"merging,omitempty"` // it owns the part, and does not vote yet; false: it copies
	Began   time.Time      `json:"began,omitzero"`    // or began again, when its node started; zero: it has not, see Why
	Objects int64          `json:"objects"`           // brought since then
	Why     string         `json:"why,omitempty"`     // what it waits for
}

// Layout is the layout of a node, and the keepers that decide on the next one.
type Layout struct {
	Layout  json.RawMessage `json:"layout"` // a layout.Layout
	Leader  foci.NodeID     `json:"leader,omitzero"`
	Keepers []Keeper        `json:"keepers"`
	Trouble string          `json:"trouble,omitempty"` // why the keeper of this node does not run
}

// Keeper is one of the nodes that decide on the next layout.
type Keeper struct {
	Node   foci.NodeID `json:"node"`
	Up     bool        `json:"up"`     // it answered
	Joined bool        `json:"joined"` // it has a copy of the log of layouts, and votes
}

// ChangeRequest is what an administrator asks a node to do with the layout: a
// layout.Change, or else one of Cancel, Refill and Bucket.
type ChangeRequest struct {
	layout.Change
	Cancel foci.BackendID `json:"cancel,omitzero"`  // ends the move to it, as [layout.Layout.CancelMove] does
	GiveUp foci.BackendID `json:"give_up,omitzero"` // ends the wait for it, as [layout.Layout.GiveUp] does
	// Refill is a backend of the node that is asked. Its present directory takes the
	// place of a lost one, as [layout.Layout.Claim] says.
	Refill     foci.BackendID `json:"refill,omitzero"`
	AcceptLoss bool           `json:"accept_loss,omitempty"` // of what no other group has

	Bucket  *BucketRequest `json:"bucket,omitempty"`
	Recover *Recover       `json:"recover,omitempty"` // and nothing else but Why
	Why     string         `json:"why,omitempty"`     // for the layout's history: the command
}

// BucketRequest creates a bucket, or removes it.
type BucketRequest struct {
	Name      string            `json:"name"`
	Remove    bool              `json:"remove,omitempty"`
	Groups    []foci.Group      `json:"groups,omitempty"`    // none: those that it has
	Retention *layout.Retention `json:"retention,omitempty"` // nil: that of each node
}

// Recover asks a node to begin a new lineage with its layout, as [layout.Layout.Recover] says.
type Recover struct {
	Chosen bool `json:"chosen,omitempty"` // although other nodes know another layout
}

// Recovery is what the recovery of the keepers does.
type Recovery struct {
	From    foci.NodeID   `json:"from"` // whose layout is the first of the new lineage
	Base    foci.Epoch    `json:"base"` // of that layout before
	Keepers []foci.NodeID `json:"keepers"`
	Silent  []foci.NodeID `json:"silent,omitempty"` // nodes that could not be asked
}

// Change is what a change of the layout does, or would do.
type Change struct {
	Epoch     foci.Epoch        `json:"epoch"` // of the layout with the change
	Transfers []layout.Transfer `json:"transfers"`
	Recovery  *Recovery         `json:"recovery,omitempty"`
}
