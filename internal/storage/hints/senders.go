package hints

import (
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Each hint is stored with the peer that sent it, so that per-peer hint quotas survive a
// restart. A hint without a sender is charged to the cluster members, which have no individual
// quotas. Older releases stored no sender.
const (
	byMember = 1
	byClient = 2 // the client's principal follows this byte
)

// senderTag encodes a hint's sender for the record metadata and the index row. It returns nil
// for a cluster member.
func senderTag(w share.Who) []byte {
	if w.Member {
		return nil
	}
	return append([]byte{byClient}, w.Principal...)
}

// senderOf decodes the sender from a hint's row.
func senderOf(row []byte) share.Who {
	if len(row) > 0 && row[0] == byClient {
		return share.Who{Principal: rights.Principal(row[1:])}
	}
	return share.Who{Member: true}
}

// quotaOwner returns the peer whose quota a hint is charged to.
func quotaOwner(w share.Who) share.Who {
	if w.Member {
		return share.Who{Member: true}
	}
	return w
}

// chargeQuota charges one hint to a peer's quota, or returns why the quota is exhausted.
func (h *Store) chargeQuota(w share.Who) (why string, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.pool.Join(quotaOwner(w))
	defer h.pool.Leave(p)
	if ok = h.pool.Take(p, 1); !ok {
		h.refused++
		return h.pool.Why(p, 1), false
	}
	return "", true
}

// refundQuota returns one hint to a peer's quota.
func (h *Store) refundQuota(w share.Who) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.pool.Join(quotaOwner(w))
	defer h.pool.Leave(p)
	h.pool.Give(p, 1)
}

// chargeStoredHint charges a stored hint to its sender's quota at startup, ignoring the limits.
func chargeStoredHint(pool *share.Pool, w share.Who) {
	p := pool.Join(quotaOwner(w))
	defer pool.Leave(p)
	pool.Force(p, 1)
}
