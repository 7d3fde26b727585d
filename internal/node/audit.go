package node

import (
	"encoding/json"
	"net/url"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Audit returns the node's audit log, which is nil if the node has none.
func (n *Node) Audit() *audit.Log { return n.cfg.Audit }

// auditEntry begins the entry for a request. A request from this process, such as its gateway's, has no certificate, so the
// entry names this node.
func (e *env) auditEntry(in *mesh.Incoming, action string) audit.Entry {
	entry := in.AuditEntry(action)
	if entry.Principal == "" && in.From.Node == e.self {
		entry.Principal = string(rights.Node(e.self))
	}
	return entry
}

// auditChange records a request to change the layout, with its result.
func (e *env) auditChange(in *mesh.Incoming, q status.ChangeRequest, done *status.Change, err error) {
	if err != nil && foci.KindOf(err) == foci.Denied {
		return // The transport records all denials.
	}
	if len(q.Batch) > 0 && len(q.Batch) <= layout.MaxSettings { // Each bucket and each quota gets its own entry.
		for _, s := range q.Batch {
			e.auditChange(in, status.ChangeRequest{SetBucket: s.Bucket, PrefixQuota: s.PrefixQuota}, done, err)
		}
		return
	}
	entry := e.auditEntry(in, "layout.change")
	switch {
	case q.Revocations != nil && len(q.Revocations.Lift) > 0:
		entry.Action = "revocation.lift"
		lifted := map[string][]byte{} // Keep the proofs out of the log, because they stay valid if the request fails.
		for entry := range q.Revocations.Lift {
			lifted[entry] = nil
		}
		q.Revocations = &status.RevocationRequest{Lift: lifted}
	case q.Revocations != nil:
		entry.Action = "revocation.add"
	case q.Risks != nil:
		entry.Action = "risks.set"
	case q.Healing != nil:
		entry.Action = "healing.set"
	case q.Maintenance != nil && q.Maintenance.For == 0:
		entry.Action = "maintenance.end"
	case q.Maintenance != nil:
		entry.Action = "maintenance.start"
	case q.Groups != nil:
		entry.Action, entry.Bucket = "layout.groups", q.Groups.Bucket
	case q.DefaultErasure != nil:
		entry.Action = "layout.erasure"
	case q.DefaultCompression != "":
		entry.Action = "layout.compression"
	case q.PrefixQuota != nil && q.PrefixQuota.Remove:
		entry.Action = "quota.remove"
	case q.PrefixQuota != nil:
		entry.Action = "quota.set"
	case q.HistoryLimit != nil:
		entry.Action, entry.Bucket = "bucket.set", q.HistoryLimit.Bucket
	case q.Automatic != nil:
		entry.Action = "layout.placement"
	case q.Recover != nil:
		entry.Action = "layout.recover"
	case q.Gateways != nil: // The log needs no copy of the authority's encrypted key.
		q.Gateways = &status.GatewaysRequest{Next: layout.Gateways{Scheme: q.Gateways.Next.Scheme}}
	case q.DropS3Authority:
		entry.Action = "s3-ca.replace"
	case q.RotateKey != "":
		entry.Action = "key.rotate"
	case q.SetBucket != nil:
		entry.Action, entry.Bucket = "bucket.set", q.SetBucket.Name
	case q.Bucket != nil && q.Bucket.Remove && q.Bucket.IsExport:
		entry.Action, entry.Bucket = "export.remove", q.Bucket.Name
	case q.Bucket != nil && q.Bucket.Export != nil && !q.Bucket.Remove:
		entry.Action, entry.Bucket = "export.add", q.Bucket.Name
	case q.Bucket != nil && q.Bucket.Remove:
		entry.Action, entry.Bucket = "bucket.remove", q.Bucket.Name
	case q.Bucket != nil:
		entry.Action, entry.Bucket = "bucket.create", q.Bucket.Name
	}
	q.Why = "" // Why is a command line or other free text, which could contain a secret.
	detail := struct {
		status.ChangeRequest
		Epoch foci.Epoch `json:"epoch,omitempty"`
	}{ChangeRequest: q}
	if done != nil {
		detail.Epoch = done.Epoch
	}
	entry.Detail = detail
	e.cfg.Audit.Change(entry, err)
}

// auditRecord records a write to a reserved bucket, with its result. Users and the settings of S3
// buckets are changed by such writes.
func (e *env) auditRecord(in *mesh.Incoming, m *wire.Store, err error) {
	r := &m.Record
	// Members also keep routine records in reserved buckets, such as the parts of uploads. Any client can mark a write
	// as a repair, so a repair is left out of the log only if a member has sent it.
	if rights.IsReferences(r.Name.Bucket) || rights.IsLocks(r.Name.Bucket) || in.From.Who().Member && (m.Repair || !isAdministrative(r.Name)) {
		return
	}
	entry := e.auditEntry(in, "record.write")
	entry.Bucket, entry.Key, entry.Request = r.Name.Bucket, r.Name.Key, r.Version.String()
	var user struct {
		Rights   string     `json:"rights"`
		Secrets  []struct{} `json:"secrets"`
		Policies []string   `json:"policies"`
		Groups   []string   `json:"groups"`
		Disabled bool       `json:"disabled"`

		// Claim is set if the record reserves the chosen access key of a named key.
		Claim *struct {
			Owner string `json:"owner"`
		} `json:"claim"`

		PreviousEnd time.Time `json:"previous_end"`
	}
	destination, isDestination := strings.CutPrefix(r.Name.Key, reserved.Destinations)
	action, detail, isAccess := reserved.DescribeAccess(r.Name.Key, r.Payload, r.Op.IsTombstone())
	switch {
	case isAccess && r.Name.Bucket == reserved.Bucket:
		entry.Action, entry.Detail = action, detail
	case isDestination && r.Name.Bucket == reserved.Bucket:
		entry.Action, entry.Detail = describeDestination(destination, r)
	case r.Op.IsTombstone():
		entry.Action = "record.remove"
	case r.Name.Bucket != reserved.Bucket || !strings.HasPrefix(r.Name.Key, reserved.Users) || json.Unmarshal(r.Payload, &user) != nil:
	case user.Claim != nil:
		entry.Action, entry.Detail = "access-key.reserve", user.Claim
	case len(user.Secrets) == 0:
		entry.Action = "user.remove"
	default:
		detail := map[string]any{"rights": user.Rights, "valid_keys": len(user.Secrets)}
		if user.PreviousEnd.After(time.Now()) {
			detail["previous_key_until"] = user.PreviousEnd
		} else if !user.PreviousEnd.IsZero() { // The record still holds an expired secret.
			detail["valid_keys"] = 1
		}
		if user.Disabled || len(user.Policies) > 0 {
			detail["policies"], detail["disabled"] = append([]string{}, user.Policies...), user.Disabled
		}
		if len(user.Groups) > 0 {
			detail["user_groups"] = user.Groups
		}
		entry.Action, entry.Detail = "user.set", detail
	}
	e.cfg.Audit.Change(entry, err)
}

// describeDestination returns the audit action and detail of a write to a destination's record.
func describeDestination(name string, r *record.Record) (action string, detail any) {
	var d struct {
		Name    string   `json:"name"`
		Kind    string   `json:"kind,omitempty"`
		Address string   `json:"address,omitempty"`
		Users   []string `json:"users,omitempty"`
		Buckets []string `json:"buckets,omitempty"`
	}
	action = "destination.remove"
	if !r.Op.IsTombstone() {
		action = "destination.set"
		_ = json.Unmarshal(r.Payload, &d) // A malformed record is logged with its name only.
	}
	d.Name = name
	if u, err := url.Parse(d.Address); d.Kind == "webhook" && err == nil && u.RequestURI() != "/" {
		d.Address = u.Scheme + "://" + u.Host + "/..." // A record from an old backup has the secret part of the URL.
	}
	return action, d
}

// isAdministrative reports whether a record of a reserved bucket holds a user, a role, a limit, a provider, a destination, a key, a bucket's marker
// or setting, or the marker of a restore.
func isAdministrative(n foci.Name) bool {
	return n == rights.Restoring || reserved.KindOf(n).Has(reserved.Audited)
}
