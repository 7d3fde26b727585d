package console

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// viewer describes the credential or the person that a console serves. It never changes.
type viewer struct {
	context, principal string // context and principal are names for display. They may be empty.
	rights             rights.Rights
	s3                 string // s3 is [Config.S3].
	// personal reports whether the console is the [View] of a person. Each of its requests then has a [Visit].
	personal bool
	// peer has the layout, which decides the wording of errors. It is nil until the viewer belongs to a site.
	peer *peer.Peer
}

func (v *viewer) isAdmin() bool { return v.rights.Allows(rights.Admin, "") }

// restricted reports whether the console serves a person who is not an administrator. Such a person sees no page about
// the cluster. The layout, the nodes' status, events and pending requests all name buckets and keys, and the nodes send
// some of this information to every client.
func (v *viewer) restricted() bool { return v.personal && !v.isAdmin() }

// mayObserve returns an error if the nodes would refuse to report other clients' activity.
func (v *viewer) mayObserve(what string) error {
	if v.rights.Allows(rights.Read, "") {
		return nil
	}
	return foci.Errorf(foci.Denied, "showing %s needs the right to read all buckets, because the page reveals other clients' activity", what)
}
