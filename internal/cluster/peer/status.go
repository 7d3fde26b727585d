package peer

import (
	"cmp"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/cluster/membership"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Status describes this process.
func (p *Peer) Status() report.NodeReport {
	s := report.NodeReport{
		ID: p.cfg.Mesh.Node, Incarnation: p.cfg.Mesh.Incarnation, Role: p.cfg.Mesh.Role, Epoch: p.cfg.Layout.Epoch(),
		Uptime: p.Now(), Protocols: wire.Spoken(), Build: release.Version, Backends: []report.BackendReport{},
	}
	if certs := p.cfg.Mesh.Auth.Certificates(); certs != nil {
		s.Certificate, s.CertificateLifetime, s.DenyError = certs.Ends(), certs.Lifetime(), certs.DenyError()
		s.Expiries = certs.Expiries()
		s.AuthFileError = cmp.Or(p.cfg.Mesh.Auth.Keys().FileError(time.Now()), certs.FileError())
	}
	for _, a := range p.cfg.Addresses {
		s.Addrs = append(s.Addrs, a.String())
	}
	if l := p.Layout(); l != nil {
		s.Name = l.NodeName(s.ID)
	}
	s.Served = servedByClass(p.mesh.Served())
	p.cfg.Host.Describe(&s)
	return s
}

// CredentialExpiry describes the credential file of this process, after renewing the file if that is due. The result is zero
// if the process has no such file.
func (p *Peer) CredentialExpiry() report.Expiry {
	certs := p.cfg.Mesh.Auth.Certificates()
	if all := certs.Expiries(); len(all) == 0 || all[0].What != report.ExpiringCredential {
		return report.Expiry{}
	}
	p.renewal.Settle(p.mesh.Peers)
	return certs.Expiries()[0]
}

// servedByClass sums request statistics by class. Pings do not count as
// requests.
func servedByClass(all []report.ServedStatus) (sums []report.ServedClass) {
	for i := range all {
		one := &all[i]
		if n := len(sums); n == 0 || sums[n-1].Class != one.Class { // the input is sorted by class
			sums = append(sums, report.ServedClass{Class: one.Class})
		}
		sum := &sums[len(sums)-1]
		if one.Result == "done" {
			sum.Done += one.Took.Total()
		} else {
			sum.Failed += one.Took.Total()
		}
		sum.Took.Add(&one.Took)
	}
	return sums
}

// Mesh describes this process's links, channels and relays.
func (p *Peer) Mesh() report.MeshStatus {
	s := p.mesh.Stats()
	seen := map[foci.NodeID]bool{p.cfg.Mesh.Node: true}
	add := func(node foci.NodeID) {
		if seen[node] {
			return
		}
		seen[node] = true
		if via := p.paths.Relay(node); !via.IsZero() {
			s.Relays = append(s.Relays, report.RelayPath{Node: node, Via: via})
		}
	}
	if l := p.Layout(); l != nil {
		for i := range l.Nodes {
			add(l.Nodes[i].ID)
		}
	}
	for _, r := range p.Known() {
		add(r.Node)
	}
	return s
}

// PingTimes returns the round-trip times of this process's pings, by path.
func (p *Peer) PingTimes() mesh.PingTimes { return p.mesh.PingTimes() }

// Txns describes the pending replica requests of this process, oldest first.
func (p *Peer) Txns() report.TxnStatus {
	s := p.ops.Status()
	node := p.Status()
	s.Served = node.Served
	for _, b := range node.Backends {
		s.Hints += b.Hints
	}
	return s
}

// Trace returns the steps of an operation that this process has recorded.
func (p *Peer) Trace(id foci.TraceID) []report.TraceStep { return p.traces.Of(id) }

// Task describes a background storage task. If start is set, Task starts it
// first.
func (p *Peer) Task(name string, start bool) (any, error) {
	if id, is := strings.CutPrefix(name, wire.AskJobState); is {
		state, _ := p.jobStates.Load(id)
		return state, nil
	}
	return p.cfg.Host.Task(name, start)
}

// MaxRemembered is the maximum number of addresses saved across restarts.
const MaxRemembered = membership.MaxRemembered

type (
	// KnownRoute is a node's route together with the peer that sent it.
	KnownRoute = membership.KnownRoute
	// RouteCounters count a process's messages about routes.
	RouteCounters = membership.RouteCounters
)
