package node

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// admitAndStore stores a complete record and responds. For a manifest record, the collector must first check that the
// chunks have not been freed. That check waits for other nodes, so it runs on its own goroutine.
func (rs *replicaService) admitAndStore(in *mesh.Incoming, m *wire.Store) {
	if rs.lacksWitness(in, m) {
		rs.witnessAndStore(in, m)
		return
	}
	if !claims.NeedsAdmission(m) {
		rs.storeRecord(in, m, func() {})
		return
	}
	b := rs.quorumBackend(in, &m.Target, &m.Record.ID)
	if b == nil {
		return
	}
	rs.tasks.Go(func() {
		if err := rs.checkUploads(b, m); err != nil {
			in.Fail(err)
			return
		}
		end, err := rs.collector.Admit(rs.running, b, m)
		if err != nil {
			in.Fail(err)
			return
		}
		rs.storeRecord(in, m, end)
	})
}

// referenced reports to a collector whether this replica's records of an object reference an upload.
func (rs *replicaService) referenced(in *mesh.Incoming, m *wire.Referenced) {
	b := rs.quorumBackend(in, &m.Target, &m.Object)
	if b == nil {
		return
	}
	reply, err := rs.collector.Referenced(rs.layout.Load(), b, m)
	if err != nil {
		in.Fail(err)
		return
	}
	in.Reply(reply.Append(nil), nil)
}

// collect returns the state of the latest requested collection. If the start argument is true, it first starts the
// collection that the text argument describes.
func (ad *adminService) collect(text string, start bool) (any, error) {
	if start {
		q, err := status.ParseCollectRequest(text)
		if err != nil {
			return nil, err
		}
		ad.collector.Request(q)
	}
	return ad.collector.Report(), nil
}

func (h gcHost) Uploads(class foci.Class) peer.Uploads { return h.n.peer.Load().Uploads(class) }

func (h gcHost) Settle(ctx context.Context, n foci.Name, timeout time.Duration) error {
	_, err := peer.RunOn(ctx, h.n.peer.Load(), n, foci.All, timeout, func(cfg quorum.Config, _ foci.ID) *versioning.Machine[versioning.Current] {
		return versioning.NewSettle(cfg, n)
	})
	return err
}

// collectsPromptly reports whether the collector finds unused chunks through expired manifest records. If so,
// compaction must keep those manifest records until the collector has released them.
func (bs *backendSet) collectsPromptly() bool {
	return bs.cfg.UploadAge >= 0
}
