package peer_test

import (
	"bytes"
	"strconv"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/oprunner"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// TestQueuedLegOutlivesTheReader: a slow replica gets a record whose turn comes after the caller
// was answered, and has taken its content back.
func TestQueuedLegOutlivesTheReader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const window = txn.DefaultWindow / foci.MaxPayload
		held := make(chan *mesh.Incoming, window+1)
		rs := newReplicas(t, 3, func(r int, in *mesh.Incoming) bool {
			if r != 2 || in.Method != wire.MethodStore {
				return false
			}
			in.Collect(func(error) { held <- in })
			return true
		})
		p := rs.connect(func(c *peer.Config) { c.Stall, c.Linger = time.Minute, time.Minute })
		content := bytes.Repeat([]byte{7}, foci.MaxPayload)
		for i := range window {
			if err := write(t, p, strconv.Itoa(i), content, time.Hour, nil).result(t); err != nil {
				t.Fatal(err)
			}
		}
		writeAndTakeBack(t, p, bytes.Clone(content))
		for i := range window + 1 {
			select {
			case in := <-held:
				if !bytes.Equal(in.Body, content) {
					t.Errorf("record %d has other content", i)
				}
				in.Reply((&wire.StoreReply{Epoch: 1}).Append(nil), nil)
			case <-time.After(20 * time.Second):
				t.Fatalf("the slow replica got %d of %d records", i, window+1)
			}
		}
	})
}

// writeAndTakeBack puts content that each attempt reads, and overwrites it once a quorum has it.
func writeAndTakeBack(t *testing.T, p *peer.Peer, content []byte) {
	n := foci.Name{Bucket: "bucket", Key: "late"}
	rec := record.Record{Entry: record.Entry{Op: record.OpPut, Size: uint64(len(content))}, ID: foci.ObjectID(n), Name: n, Payload: content}
	rec.Seal()
	rec.Payload = nil
	cfg, err := p.Config(n.Bucket, rec.ID, foci.Quorum, p.Now()+time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	payload := oprunner.RereadPayload(bytes.NewReader(content), int64(len(content)), func() {})
	defer payload.Release()
	done := make(chan struct{})
	p.Run(quorum.NewWrite(cfg, rec), oprunner.Op{
		ID: rec.ID, Bucket: n.Bucket, Class: foci.Bulk, Deadline: cfg.Deadline, Payload: payload, Done: func() { close(done) },
	})
	wait(t, "the put", done)
	payload.Detach(p.Admit)
	clear(content)
}
