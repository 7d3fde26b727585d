package layout

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Erasure is the erasure coding of a bucket. It is immutable, so layouts share it.
type Erasure struct {
	erasure.Scheme
	// Since is the epoch at which the current state began.
	Since foci.Epoch `json:"since"`
	// Done lists the backends that have expanded or recoded their shards since that epoch.
	Done []foci.BackendID `json:"done,omitempty"`
}

// Placement says where and how a bucket stores its objects. Its list of groups is immutable.
type Placement struct {
	Code   record.Code  `json:"code,omitzero"` // Code is zero for replication.
	Groups []foci.Group `json:"groups"`
}

// IsCoded reports whether the placement has an erasure code.
func (p Placement) IsCoded() bool { return p.Code != record.Code{} }

// Needed returns how many of the groups must serve for every read and write to succeed.
func (p Placement) Needed() int { return p.Code.Needed(len(p.Groups)) }

// Sources returns how many of the groups a read of a large record needs.
func (p Placement) Sources() int { return max(1, int(p.Code.Data)) }

// Equal reports whether two placements have the same code and the same groups in any order.
func (p Placement) Equal(o Placement) bool { return p.Code == o.Code && SameGroups(p.Groups, o.Groups) }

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

// ErasureCommand returns the command that converts a bucket. The code may be "off".
func ErasureCommand(bucket, code, groups string) string {
	return "foci bucket set " + bucket + " --erasure " + code + " --groups " + groups + " --wait"
}
