package wire

import (
	"strings"

	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// AskNode asks a process to describe itself.
const AskNode = "node"

// Do is the prefix of requests that make the process perform an action before
// it responds.
const Do = "do "

// AskKey, followed by a bucket's name, a slash and the name of a master key, asks a node to create the data
// key for that master key. The response is the epoch of a layout that has the data key.
const AskKey = "="

// AskCompliance, followed by a bucket's name, asks a node to search the bucket's lock records for compliance retention.
const AskCompliance = "compliance "

// AskNewDisk, followed by a group's number, a space and a directory, asks a node for the [DiskSpace] that a new backend
// would have. The directory may be empty.
const AskNewDisk = "new disk "

// AskMeasure, followed by a directory, asks a node to describe that directory as a future disk. Without a directory,
// the node describes its unused directories. The request's text may be up to maxAskedDir bytes longer than MaxAsk.
const AskMeasure = "measure "

const maxAskedDir = 1024

// AskExpiries asks a node when the secrets and CA certificates of destinations and OpenID providers expire.
const AskExpiries = "expiries"

// AskRequests, followed by a poll in JSON, asks a node for the latest requests of its S3 gateway; see package
// livetrace. The request has the same length limit as an AskMeasure request.
const AskRequests = "requests "

// AskJobState, followed by a job's ID, asks a node for the state that it keeps in memory for that job. The response is
// null if the node has no such state.
const AskJobState = "job state "

// MaxAsk is the maximum length of Ask.What.
const MaxAsk = 128

// Ask requests a named status report from a process; see package status. The
// response is JSON in the body.
type Ask struct{ What string }

// Append appends the binary encoding to b.
func (a *Ask) Append(b []byte) []byte { return codec.AppendString(b, a.What) }

// Decode reads the encoding that Append writes.
func (a *Ask) Decode(r *codec.Reader) {
	a.What = r.String(MaxAsk + maxAskedDir)
	if len(a.What) > MaxAsk && !strings.HasPrefix(a.What, AskMeasure) && !strings.HasPrefix(a.What, AskRequests) {
		r.Fail()
	}
}

// needs opens AskNode to every client, because clients need it to choose a
// path. Actions require Admin, because they cost disk time. Other reports
// require read access to all buckets, because links, pending transactions and
// traces reveal other clients' activity.
func (a *Ask) needs() Need {
	switch {
	case a.What == AskNode:
		return Need{Anyone: true}
	case strings.HasPrefix(a.What, AskKey):
		bucket, _, _ := strings.Cut(a.What[len(AskKey):], "/")
		return Need{Op: rights.Write, Verb: "write", Bucket: bucket}
	case strings.HasPrefix(a.What, Do), strings.HasPrefix(a.What, AskCompliance):
		return Need{Op: rights.Admin, Verb: "start tasks on nodes"}
	case strings.HasPrefix(a.What, AskRequests):
		return Need{Op: rights.Admin, Verb: "watch S3 requests"}
	case strings.HasPrefix(a.What, AskJobState):
		return Need{Op: rights.Admin, Verb: "read the state of jobs"}
	case a.What == AskExpiries:
		return Need{Op: rights.Admin, Verb: "check the stored secrets"}
	case strings.HasPrefix(a.What, AskNewDisk), strings.HasPrefix(a.What, AskMeasure):
		return Need{Op: rights.Admin, Verb: "measure the disks of nodes"}
	}
	return Need{Op: rights.Read, Verb: "see other clients' activity"}
}

// Empty is the header of a message without fields.
type Empty struct{}

// Append appends the binary encoding to b.
func (*Empty) Append(b []byte) []byte { return b }

// Decode reads the encoding that Append writes.
func (*Empty) Decode(*codec.Reader) {}

// Ping asks for a reply; its header and body are ignored.
type Ping struct{ Empty }

// AskLayout requests the layout. The response body holds the layout as JSON.
type AskLayout struct{ Empty }

// passed stands for the header of a reply that a relay returns to the requester.
type passed struct{ Empty }
