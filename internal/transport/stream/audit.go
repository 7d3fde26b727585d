package stream

import (
	"strings"

	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/handshake"
)

// AuditEntry returns an entry for the audit log that names the request's sender.
func (in *Incoming) AuditEntry(action string) audit.Entry {
	addr, relayed := strings.CutSuffix(in.From.Addr, handshake.RelaySuffix)
	return audit.Entry{Interface: audit.Native, Action: action, Principal: string(in.From.Principal), Address: addr, Relayed: relayed}
}

// auditDenial records that the request is denied. It decodes the request again, so that allowed
// requests need not keep anything for the audit log.
func (in *Incoming) auditDenial(reason string) {
	if in.ch == nil || in.ch.cfg.Audit == nil {
		return
	}
	e := in.AuditEntry(in.Method.String())
	e.Reason = reason
	// Do not decode a forwarded request, because the relay has taken ownership of its header.
	if row := in.Method.Row(); row != nil && in.Method != wire.MethodForward {
		if m := row.NewRequest(); codec.Unmarshal(in.Header, m) == nil {
			describe(&e, m)
		}
	}
	in.ch.cfg.Audit.Denied(e)
}

// describe adds the subject of a request to an entry.
func describe(e *audit.Entry, m codec.Message) {
	need := wire.NeedOf(m)
	e.Bucket = need.Bucket
	if need.Scope != nil {
		if bucket, ok := need.Scope.Within(need.ID); ok {
			e.Bucket = bucket
			if rest := need.Scope.Preimage[len(bucket):]; rest[0] == 0 { // A chunk has no key.
				e.Key = string(rest[1:])
			}
		}
	}
	switch m := m.(type) {
	case *wire.Store:
		e.Bucket, e.Key, e.Request = m.Record.Name.Bucket, m.Record.Name.Key, m.Record.Version.String()
	case *wire.ObjectLock:
		e.Key, e.Request = m.Name.Key, m.Version.String()
	case *wire.Copy:
		describe(e, &m.Store)
	case *wire.Ask:
		e.Detail = map[string]string{"request": m.What}
	}
}
