package sim

import (
	"errors"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quota"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Quotas is added to the seed of any workload to keep the bucket right at its quota. The replicas' estimates of the
// usage then differ on whether the bucket is full.
const Quotas = 2 * Reclaims

// QuotaCounts counts the events of the runs with [Quotas].
type QuotaCounts struct {
	OverQuota      int // OverQuota counts the replica requests that a quota refused.
	QuotaOverruled int // QuotaOverruled counts the requests that a full replica accepted, because another replica had the record.
	QuotaFailures  int // QuotaFailures counts the operations that were refused for certain.
}

// checkQuota lets a replica find the bucket full at random.
func (n *node) checkQuota(m *wire.Store) error {
	if !n.atQuota || n.faultsEnded || quota.Exempt(m) || n.disk.has(&m.Record) || n.Chance(0.5) {
		return nil
	}
	oneObject := record.Usage{Objects: 1}
	err := quota.Limit{Objects: 1}.Check(oneObject, quota.Write{Bucket: bucket, Cost: oneObject, IsAdmitted: m.Admitted, HasWaited: true})
	if err == nil {
		n.Quota.QuotaOverruled++
	} else {
		n.Quota.OverQuota++
	}
	return err
}

// checkQuotaError fails the run if an operation has given up because of a quota, although a replica has acknowledged its record.
func (c *client) checkQuotaError(err error) {
	if !errors.Is(err, foci.ErrQuotaExceeded) {
		return
	}
	replicas, _ := errors.AsType[foci.Replicas](err)
	switch {
	case foci.KindOf(err) == foci.TooLarge:
		c.Quota.QuotaFailures++
	case c.epoch < c.cluster.epoch: // An operation that waits for a layout ignores responses, and lists them without an error.
	case slices.ContainsFunc(replicas, func(r foci.Replica) bool { return r.Err == nil }):
		c.failCompletion("a quota has stopped a write that a replica has stored: %v", err)
	}
}
