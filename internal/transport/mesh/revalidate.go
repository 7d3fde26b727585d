package mesh

import (
	"bytes"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/transport/handshake"
)

// revalidate periodically closes the incoming and outgoing channels whose peer
// certificate has been revoked, has expired, or comes from an authority that is
// no longer trusted. Their requests move to other channels, as after any
// channel loss.
func (m *Mesh) revalidate() {
	tick := time.NewTicker(m.cfg.Timing.Revalidate)
	defer tick.Stop()
	trusted := m.cfg.Auth.Certificates().Digest()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-tick.C:
		}
		if now := m.cfg.Auth.Certificates().Digest(); !bytes.Equal(now, trusted) {
			trusted = now
			m.handshakes.DistrustIncarnations()
		}
		for _, ch := range m.accepted() {
			m.revalidateOne(&ch.Opened, ch.Close)
		}
		for _, l := range m.Peers() {
			for _, ch := range l.channelList() {
				m.revalidateOne(&ch.Opened, ch.Close)
			}
		}
	}
}

// revalidateOne closes a channel whose certificate is no longer valid.
func (m *Mesh) revalidateOne(o *handshake.Opened, end func(error)) {
	if o.Certificate == nil {
		return
	}
	if err := m.cfg.Auth.Certificates().Validate(o.Certificate); err != nil {
		m.log.Info("closing a channel because its certificate is no longer valid", "peer", o.Peer.Principal, "addr", o.Peer.Addr, "err", err)
		m.cfg.Audit.Denied(audit.Entry{Interface: audit.Native, Action: "channel", Principal: string(o.Peer.Principal), Address: o.Peer.Addr, Reason: err.Error()})
		end(foci.Errorf(foci.Denied, "the peer's certificate is no longer valid: %w", err))
	}
}
