package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Need is the right that a request needs.
type Need struct {
	Anyone   bool      // no right is required
	Op       rights.Op // the required right
	Or       rights.Op // an alternative right; 0 = none
	AndAdmin bool      // AndAdmin requires the admin right too.
	Verb     string    // Verb describes the request in error messages.

	// Scope, ID and Bucket identify the bucket. If Scope is set, the bucket's name is taken from the scope's preimage,
	// which must hash to ID. Otherwise the Bucket field names the bucket, and "" means all buckets.
	Scope  *Scope
	ID     foci.ID
	Bucket string
}

// guarded is a request whose required right depends on its fields.
type guarded interface{ needs() Need }

// NeedOf returns the right that a request requires. Requests are admin-only
// unless they define their own requirement or their method is open to Anyone.
func NeedOf(m codec.Message) Need {
	if g, ok := m.(guarded); ok {
		return g.needs()
	}
	if r := MethodOf(m).Row(); r != nil && r.Who == Anyone {
		return Need{Anyone: true}
	}
	return Need{Op: rights.Admin, Verb: "make this request"}
}
