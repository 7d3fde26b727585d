package rebalance

import (
	"context"
	"time"

	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// These constants limit how long a source scans its index for one page. The shorter limit applies while the disk also
// serves clients.
const (
	sharedScanTime = 5 * time.Millisecond
	idleScanTime   = 50 * time.Millisecond
)

// minSummaryHeaders is the smallest number of headers for which reading a segment's summary is cheaper than a seek per header.
const minSummaryHeaders = 4

// Places returns the page that a prefill requests.
func (s *Source) Places(ctx context.Context, m *wire.Places) (*wire.PlacesReply, error) {
	var anyScheme erasure.Scheme // The choice of a stub does not depend on the scheme.
	needsPayload := func(held record.Shard) bool {
		return anyScheme.ForPull(held, false, m.Group, m.For) != erasure.SendStub
	}
	turns := s.Pace.Loop(ctx.Done())
	defer turns.Release()
	if !turns.Next(0) {
		return nil, errStopping
	}
	limit := idleScanTime
	if s.Backend.Device().HasClients() {
		limit = sharedScanTime
	}
	reply, err := s.Backend.Places(m, needsPayload, time.Now().Add(limit))
	if err != nil {
		return nil, err
	}
	reply.Epoch = m.Epoch
	return reply, nil
}

// PullAt returns the records that a prefill requests.
func (s *Source) PullAt(ctx context.Context, m *wire.PullAt) (*wire.PulledAt, []byte, error) {
	deadline := time.Now().Add(maxServeTime)
	records, err := s.readExtents(ctx, m.Extents, deadline)
	if err != nil {
		return nil, nil, err
	}
	size := 0
	for i, r := range records {
		if r == nil {
			continue
		}
		if hasForms(&r.Entry) {
			if i > 0 && time.Since(deadline) > maxServeTime { // A conversion may wait for other nodes.
				records = records[:i]
				break
			}
			if _, err := s.Convert(r); err != nil { // Convert never omits a record when the receiver is a group.
				return nil, nil, err
			}
		}
		size += len(r.Payload)
	}
	body := make([]byte, 0, size)
	for _, r := range records {
		if r != nil {
			body = append(body, r.Payload...)
		}
	}
	return &wire.PulledAt{Epoch: m.Epoch, Records: records}, body, nil
}

// readExtents reads the extents until the deadline, and returns their records. It always reads the first extent.
func (s *Source) readExtents(ctx context.Context, extents []wire.Extent, deadline time.Time) ([]*record.Record, error) {
	turns := s.Pace.Loop(ctx.Done())
	defer turns.Release()
	records, done := make([]*record.Record, len(extents)), 0
	segmentEnd := 0
	for done < len(extents) && (done == 0 || time.Now().Before(deadline)) {
		if done == segmentEnd {
			n, headers := rangetransfer.InSegment(extents[done:])
			segmentEnd += n
			if headers >= minSummaryHeaders && turns.Next(0) {
				if err := s.Backend.ReadStubs(extents[done:segmentEnd], records[done:segmentEnd]); err != nil {
					return nil, err
				}
			}
		}
		if records[done] != nil {
			done++
			continue
		}
		end := done + rangetransfer.Run(extents[done:], s.Pace.StepBytes())
		if !turns.Next(int64(extents[end-1].End() - extents[done].At)) {
			return nil, errStopping
		}
		if err := s.Backend.ReadExtents(extents[done:end], records[done:end]); err != nil {
			return nil, err
		}
		done = end
	}
	return records[:done], nil
}
