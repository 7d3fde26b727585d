package layout

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Placement says where and how a bucket stores its objects. Its list of groups is immutable.
type Placement struct {
	Code   record.Code  `json:"code"` // Code is zero for replication.
	Groups []foci.Group `json:"groups"`
}

// IsCoded reports whether the placement has an erasure code.
func (p Placement) IsCoded() bool { return p.Code != record.Code{} }

// Equal reports whether two placements have the same code and the same groups in any order.
func (p Placement) Equal(o Placement) bool { return p.Code == o.Code && sameGroups(p.Groups, o.Groups) }

// Erasure returns the placement's code in the form that [ParseErasure] reads.
func (p Placement) Erasure() string {
	if p.IsCoded() {
		return p.Code.String()
	}
	return ErasureOff
}

// ErasureOff stands for replication in requests and commands.
const ErasureOff = "off"

// ParseErasure parses a code such as "4+2". It returns the zero code for [ErasureOff], and nil for an empty text.
func ParseErasure(text string) (*record.Code, error) {
	switch text {
	case "":
		return nil, nil
	case ErasureOff:
		return &record.Code{}, nil
	}
	code, err := record.ParseCode(text)
	if err != nil {
		return nil, err
	}
	return &code, nil
}

// DescribeErasure describes, for messages, a code or [ErasureOff] on a list of groups.
func DescribeErasure(code string, groups []foci.Group) string {
	if code == ErasureOff {
		return "replicas on groups " + GroupList(groups)
	}
	return "erasure code " + code + " on groups " + GroupList(groups)
}

// RiskOf explains why a code with one parity shard needs confirmation. It returns "" for any other code.
func RiskOf(c record.Code) string {
	if c.Parity != 1 {
		return ""
	}
	return "erasure code " + c.String() + " loses data if a second disk in another group fails before the first is repaired, whereas three replicas do not"
}

// NewBucket describes a bucket to create.
type NewBucket struct {
	Name      string
	Groups    []foci.Group
	Retention *Retention
	// Erasure is the bucket's code. The zero code means replication, and nil means the default; see [Layout.PlacementFor].
	Erasure    *record.Code
	FileSystem bool
}

// PlacementFor fills in the groups and the code of a new bucket. Both default to those of a removed bucket with the
// same name if that bucket has a code, and otherwise to [Layout.DefaultErasure]. The default does not apply if the
// request names other groups or another number of shards. Empty groups in the result stand for the bucket's current groups.
func (l *Layout) PlacementFor(n *NewBucket) Placement {
	preset := l.DefaultErasure
	if s := l.SchemeOf(n.Name); s.IsCoding() {
		preset = &Placement{s.Code, s.Groups}
	}
	p := Placement{Groups: n.Groups}
	switch {
	case n.Erasure != nil:
		p.Code = *n.Erasure
	case preset != nil && (len(n.Groups) == 0 || sameGroups(n.Groups, preset.Groups)):
		p.Code = preset.Code
	}
	switch {
	case len(p.Groups) > 0 || !p.IsCoded():
	case preset != nil && len(preset.Groups) == p.Code.Shards():
		p.Groups = preset.Groups
	default:
		p.Groups = l.configuredGroups(n.Name)
	}
	return p
}

// Create is like [Layout.CreateBucket] or [Layout.CreateFileSystem], and also gives the bucket its erasure coding.
func (l *Layout) Create(n *NewBucket) (next *Layout, err error) {
	p, old := l.PlacementFor(n), l.SchemeOf(n.Name)
	if n.FileSystem {
		next, err = l.CreateFileSystem(n.Name, p.Groups)
	} else {
		next, err = l.CreateBucket(n.Name, p.Groups, n.Retention)
	}
	if err != nil || !p.IsCoded() && old == nil {
		return next, err
	}
	var scheme *erasure.Scheme
	if p.IsCoded() {
		if scheme, err = l.newScheme(p); err != nil {
			return nil, err
		}
	}
	// Only the state Creating verifies that the bucket is empty. In the other cases, existing shards must stay readable.
	switch b := next.Buckets[n.Name]; {
	case b.Creating != nil:
		b.Creating.Erasure = p.Code
	case old == nil:
		next.setScheme(n.Name, scheme)
	case scheme == nil && old.IsCoding():
		next.setScheme(n.Name, old.Stop(b.Groups))
	case scheme != nil && (!old.IsCoding() || old.Code != p.Code):
		return nil, l.refuseRecoding(n.Name)
	}
	return next.validated()
}

// SetDefaultErasure returns a layout with another default for new buckets. A placement without a code removes the default.
// Every request with an older epoch becomes stale, so that all S3 gateways learn of the change.
func (l *Layout) SetDefaultErasure(p Placement) (*Layout, error) {
	next := l.next()
	next.DefaultErasure = nil
	switch {
	case p.IsCoded():
		if len(p.Groups) == 0 {
			p.Groups = l.DefaultGroups
		}
		if _, err := l.newScheme(p); err != nil {
			return nil, err
		}
		next.DefaultErasure = &Placement{p.Code, sortedGroups(p.Groups)}
	case len(p.Groups) > 0:
		return nil, refuse(foci.Invalid, "default erasure code", "groups were given without a code", "change the groups of replicated buckets with foci layout groups")
	}
	next.switchWholeRing()
	return next.validated()
}

// newScheme returns the scheme of a bucket that has a code from its start.
func (l *Layout) newScheme(p Placement) (*erasure.Scheme, error) {
	if !l.Allows(feature.Recovery) {
		return nil, errErasureLevel()
	}
	return erasure.Start(p.Code, p.Groups, p.Groups)
}

func errErasureLevel() error { return feature.Recovery.Refuse("erasure coding") }
