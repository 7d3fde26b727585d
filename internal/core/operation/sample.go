package operation

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// SampleOf converts the arguments of [Config.Ended] to a latency sample, and reports whether the request yields a sample. The caller
// must fill in the sample's group and backend.
func SampleOf(request codec.Message, o *txn.Outcome) (s path.Sample, ok bool) {
	if o.Class == foci.Recovery { // Nodes delay background work on purpose.
		return s, false
	}
	s = path.Sample{Replica: path.Replica{Node: o.Peer}, Bytes: len(o.Body), Took: o.Took, Unfinished: o.Err != nil}
	switch q := request.(type) {
	case *wire.Query:
		reply, _ := o.Msg.(*wire.QueryReply)
		if reply != nil && (reply.Inline || reply.Stat) || s.Unfinished && (q.Inline > 1 || q.For == wire.ForStat) {
			s.Kind = path.Small
		}
	case *wire.Fetch:
		if s.Unfinished {
			s.Bytes = int(q.MaxBytes)
		}
		if reply, _ := o.Msg.(*wire.FetchReply); s.Unfinished || reply != nil && len(reply.Entries) > 0 {
			s.Kind = path.KindOf(s.Bytes)
		}
	default:
		return s, false
	}
	if s.Unfinished { // Any other error says nothing about the disk's speed.
		kind := foci.KindOf(o.Err)
		return s, o.Attempts > 0 && (kind == foci.Canceled || kind == foci.Stalled)
	}
	return s, true
}
