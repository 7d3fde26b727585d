package client

import (
	"context"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
)

// maxGuessedSize is the largest content that is sent under a guessed version. A guess saves one round trip, but a
// failed guess repeats the transfer. For larger content, the round trip costs little compared with the transfer.
const maxGuessedSize = 1 << 20

// writeForFileSystem writes one record for a file system, in the order of [peer.Options.Order].
func (s *Session) writeForFileSystem(ctx context.Context, rec *record.Record, condition paxos.Condition, from source) (Result, error) {
	s.addWriter(ctx, rec)
	run := func(m *mutation) (Result, error) {
		m.s, m.rec, m.source, m.verb, m.trace = s, *rec, from, rec.Op.String(), traceOf(ctx)
		m.begin(ctx, int64(len(rec.Payload)))
		return m.await(ctx)
	}
	order := peer.OptionsOf(s).Order
	if order.Guess != 0 && from.memory == nil && s.mayGuess(rec) { // A mutation frees from.memory when it ends.
		if result, err := run(&mutation{guess: order.Guess}); err == nil || ctx.Err() != nil {
			return result, err
		}
	}
	return run(&mutation{condition: condition, edit: paxos.Edit{Above: order.Above, Anchor: order.Anchor}})
}

// mayGuess reports whether a record may be sent under a guessed version.
func (s *Session) mayGuess(rec *record.Record) bool {
	return rec.Size <= maxGuessedSize && s.client.layout.Load().Buckets[rec.Name.Bucket].FileSystem
}
