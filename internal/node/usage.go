package node

import (
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/node/coder"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// usage reports a backend's counters of the buckets on which the requester has a right.
func (rs *replicaService) usage(in *mesh.Incoming, m *wire.Usage) {
	rs.traceArrival(in, &m.Target)
	reply, may := wire.UsageReply{Epoch: m.Epoch}, serve.Requester(in).Rights
	switch {
	case m.Mode != wire.UsageOfBuckets && m.Mode != wire.UsageAllowed && !may.Allows(rights.Read, ""):
		in.Fail(&foci.Error{Kind: foci.Denied, Msg: "the usage of a prefix needs the right to read all buckets", Fix: "use an administrator's credential"})
		return
	case m.Mode == wire.UsageOfNames && !may.Allows(rights.Read, reserved.Bucket):
		in.Fail(&foci.Error{Kind: foci.Denied, Msg: "the names of all buckets need the admin right", Fix: "use an administrator's credential"})
		return
	case m.Mode == wire.UsageWritten:
		for _, prefix := range rs.quotas.prefixes.recentlyWritten() {
			if prefix > m.After && !addToPage(&reply, prefix, record.Usage{}) {
				break
			}
		}
		in.Reply(reply.Append(nil), nil)
		return
	}
	pending := rs.quotas.deletes.of(m.Backend) // Wait for pending deletes, which the other replicas may already have acknowledged.
	if len(pending) == 0 {
		rs.reportUsage(in, m)
		return
	}
	rs.tasks.Go(func() { // The wait must not block the other requests of the channel.
		awaitDeletes(rs.running, pending)
		rs.reportUsage(in, m)
	})
}

// reportUsage responds with a backend's present counters.
func (rs *replicaService) reportUsage(in *mesh.Incoming, m *wire.Usage) {
	reply, may := wire.UsageReply{Epoch: m.Epoch}, serve.Requester(in).Rights
	b := rs.quorumBackend(in, &m.Target, nil)
	if b == nil {
		return
	}
	var err error
	switch {
	case m.Mode == wire.UsageAllowed:
		rs.tasks.Go(func() { rs.allowedUsage(in, m) })
		return
	case m.Mode == wire.UsageOfNames:
		err = namesPage(b, m.After, &reply)
	case m.Mode != wire.UsageOfBuckets:
		err = prefixPage(b, m, &reply)
	case len(m.Buckets) > 0:
		err = namedUsage(rs.layout.Load(), b, may, m.Buckets, &reply)
	default:
		err = usagePage(b, may, m.After, &reply)
	}
	if err == nil && m.Forms {
		err = rs.addForms(b, &reply)
	}
	if err != nil {
		in.Fail(err)
		return
	}
	// Space that a conversion frees counts first as the coder's backlog, then as garbage, and finally as free disk
	// space. Reading the three figures in that order misses none of the space.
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
	l, backlog := rs.layout.Load(), rs.coder.Backlog(b.ID())
	reply.Garbage = b.ReclaimableBytes()
	reply.Damaged = rs.backends.find(b.ID()).stats().Damaged > 0
	for i := range reply.Buckets {
		u := &reply.Buckets[i]
		f, left := formsOf(l, forms, u.Bucket), coder.BacklogOf(l, backlog, u.Bucket)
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
	if bucket == layout.DefaultBucket { // The sum reveals no more than the counters of all buckets.
		bucket = ""
	}
	return may.Allows(rights.Read, bucket) || may.Allows(rights.Write, bucket)
}

func namedUsage(l *layout.Snapshot, b *store.Backend, may rights.Rights, buckets []string, reply *wire.UsageReply) error {
	for _, name := range buckets {
		if err := foci.ValidateBucket(name); err != nil {
			return err
		}
		if !maySeeUsage(may, name) {
			return &foci.Error{Kind: foci.Denied, Msg: "the client has no right on bucket " + name, Fix: "use a credential with the right " + name + "=r"}
		}
		u, err := usageOf(l, b, name)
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
		return !maySeeUsage(may, name) || addToPage(reply, name, u)
	})
}

// prefixPage fills in one page of the counters or markers of the buckets with the requested prefixes.
func prefixPage(b *store.Backend, m *wire.Usage, reply *wire.UsageReply) (err error) {
	for _, prefix := range m.Buckets {
		if err := layout.CheckPrefix(prefix); err != nil {
			return err
		}
		add := func(name string, u record.Usage) bool {
			return strings.HasPrefix(name, prefix) && addToPage(reply, name, u)
		}
		switch last := len(prefix) - 1; {
		case prefix+"~" < m.After: // An earlier page has covered the prefix.
		case m.Mode == wire.UsageOfMarkers:
			err = allMarkers(b, &wire.Buckets{Prefix: prefix, After: m.After}, func(name string, key *wire.Listed) bool {
				return !key.ReplicaState.Exists() || add(name, record.Usage{Objects: 1})
			})
		default: // The prefix itself may be a name, so start just before it.
			err = b.Usages(max(m.After, prefix[:last]+string(prefix[last]-1)+"~"), add)
		}
		if err != nil || reply.Next != "" {
			break
		}
	}
	return err
}

// addToPage adds an ordinary bucket to a page, and returns false if the page is full.
func addToPage(reply *wire.UsageReply, name string, u record.Usage) bool {
	switch n := len(reply.Buckets); {
	case rights.IsReserved(name):
	case n == wire.MaxBuckets:
		reply.Next = reply.Buckets[n-1].Bucket
		return false
	default:
		reply.Buckets = append(reply.Buckets, wire.BucketUsage{Bucket: name, Usage: u})
	}
	return true
}

// allowedUsage serves the mode [wire.UsageAllowed]. It may wait for other nodes.
func (rs *replicaService) allowedUsage(in *mesh.Incoming, m *wire.Usage) {
	if len(m.Buckets) != 1 || !maySeeUsage(serve.Requester(in).Rights, m.Buckets[0]) {
		in.Fail(foci.Errorf(foci.Denied, "the request must name one bucket on which the client has a right"))
		return
	}
	limit := rs.quotas.prefixes.limitFor(m.Buckets[0])
	allowed := wire.BucketUsage{Bucket: m.Buckets[0], Usage: record.Usage{Objects: limit.Objects, Bytes: limit.Bytes}}
	in.Reply((&wire.UsageReply{Epoch: m.Epoch, Buckets: []wire.BucketUsage{allowed}}).Append(nil), nil)
}
