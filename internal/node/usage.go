package node

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/node/coder"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// usage reports a backend's counters of the buckets on which the requester has a right.
func (rs *replicaService) usage(in *mesh.Incoming, m *wire.Usage) {
	rs.traceArrival(in, &m.Target)
	b := rs.quorumBackend(in, &m.Target, nil)
	if b == nil {
		return
	}
	reply, may := wire.UsageReply{Epoch: m.Epoch}, serve.Requester(in).Rights
	var err error
	if len(m.Buckets) > 0 {
		err = namedUsage(b, may, m.Buckets, &reply)
	} else {
		err = usagePage(b, may, m.After, &reply)
	}
	if err == nil && m.Forms {
		err = rs.addForms(b, &reply)
	}
	if err != nil {
		in.Fail(err)
		return
	}
	// Space passes from the coder's backlog to the garbage, and then to the disk. Measuring in that order misses none.
	reply.Disk = b.DiskSpace()
	reply.Disk.ID = rs.backends.find(b.ID()).spaceID(reply.Disk.ID)
	in.Reply(reply.Append(nil), nil)
}

// addForms adds the counters of shards to the buckets in a response.
func (rs *replicaService) addForms(b *store.Backend, reply *wire.UsageReply) error {
	forms, err := b.Forms().Usage()
	if err != nil {
		return err
	}
	backlog := rs.coder.Backlog(b.ID())
	reply.Garbage = b.ReclaimableBytes()
	reply.Damaged = rs.backends.find(b.ID()).stats().Damaged > 0
	for i := range reply.Buckets {
		u := &reply.Buckets[i]
		f, left := forms[u.Bucket], backlog[u.Bucket]
		u.Forms = wire.Forms{
			CodedSize: f.ShardSize + f.MissingSize + f.UnwrittenSize, ShardBytes: f.ShardBytes, Missing: coder.MissingShards(f.Missing, left),
			Lost: left.Lost, WaitingBytes: left.Bytes, Scanning: left.Scanning,
		}
	}
	return nil
}

// addShardStats sums a backend's counters of shards. The sums stay zero if the index cannot be read.
func addShardStats(s *store.Stats, b *store.Backend) {
	forms, _ := b.Forms().Usage()
	for _, f := range forms {
		s.Shards, s.ShardBytes, s.MissingShards = s.Shards+f.Shards, s.ShardBytes+f.ShardBytes, s.MissingShards+f.Missing
	}
}

func maySeeUsage(may rights.Rights, bucket string) bool {
	return may.Allows(rights.Read, bucket) || may.Allows(rights.Write, bucket)
}

func namedUsage(b *store.Backend, may rights.Rights, buckets []string, reply *wire.UsageReply) error {
	for _, name := range buckets {
		if err := foci.ValidateBucket(name); err != nil {
			return err
		}
		if !maySeeUsage(may, name) {
			return &foci.Error{Kind: foci.Denied, Msg: "the client has no right on bucket " + name, Fix: "use a credential with the right " + name + "=r"}
		}
		u, err := b.Usage(name)
		if err != nil {
			return err
		}
		if u != (record.Usage{}) {
			reply.Buckets = append(reply.Buckets, wire.BucketUsage{Bucket: name, Usage: u})
		}
	}
	return nil
}

// usagePage fills in one page of all buckets. Hidden buckets do not count towards the page size,
// because the cursor could reveal their names.
func usagePage(b *store.Backend, may rights.Rights, startAfter string, reply *wire.UsageReply) error {
	return b.Usages(startAfter, func(name string, u record.Usage) bool {
		switch n := len(reply.Buckets); {
		case rights.IsReserved(name) || !maySeeUsage(may, name):
		case n == wire.MaxBuckets:
			reply.Next = reply.Buckets[n-1].Bucket
			return false
		default:
			reply.Buckets = append(reply.Buckets, wire.BucketUsage{Bucket: name, Usage: u})
		}
		return true
	})
}
