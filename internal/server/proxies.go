package server

import (
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/internal/protocol/report"
)

// hidingProxyMemory is how long the node reports a proxy after the proxy's last request.
const hidingProxyMemory = 24 * time.Hour

// hidingProxy records the last proxy that has hidden a client's address from one listener. Anyone can send a forwarding
// header, so it keeps only one address. The zero value is ready for use.
type hidingProxy struct {
	last atomic.Pointer[proxyRequest]
}

type proxyRequest struct {
	from netip.Addr
	time time.Time
}

func (p *hidingProxy) note(from netip.Addr) { p.last.Store(&proxyRequest{from, time.Now()}) }

func (p *hidingProxy) describe(section string) []report.HidingProxy {
	last := p.last.Load()
	if last == nil || time.Since(last.time) > hidingProxyMemory {
		return nil
	}
	return []report.HidingProxy{{Section: section, Addr: last.from.String()}}
}
