package layout

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
)

const (
	// MaxAcceptedRisks keeps the accepted risks within about 300 KiB of the layout.
	MaxAcceptedRisks = 20_000
	riskIDLen        = 12
)

// RiskID returns the ID of the risk that a text describes. Layouts store these IDs, so the function must never change.
func RiskID(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:riskIDLen/2])
}

// AcceptedRisks holds the sorted IDs of the risks that an operator has accepted. The IDs are a part of the layout, so
// that status gives the same result with every credential, and without a quorum. The slice is immutable.
type AcceptedRisks []string

// AcceptsRisk reports whether the risk with the given ID is accepted.
func (a AcceptedRisks) AcceptsRisk(id string) bool {
	_, found := slices.BinarySearch(a, id)
	return found
}

// RiskChange accepts some risks and revokes the acceptance of others.
type RiskChange struct {
	Accept []string `json:"accept,omitempty"`
	Revoke []string `json:"revoke,omitempty"`
}

// Apply returns the layout that follows base.
func (c *RiskChange) Apply(base *Layout) (*Layout, error) {
	revoked := slices.Sorted(slices.Values(c.Revoke))
	kept := slices.DeleteFunc(slices.Concat(base.AcceptedRisks, c.Accept), func(id string) bool {
		_, isRevoked := slices.BinarySearch(revoked, id)
		return isRevoked
	})
	next := newDraft(base)
	next.AcceptedRisks = slices.Compact(slices.Sorted(slices.Values(kept)))
	return next.validated()
}

func (v *validator) checkRisks() error {
	if len(v.AcceptedRisks) > MaxAcceptedRisks {
		return refuse(foci.TooLarge, "", fmt.Sprintf("a cluster can have at most %d accepted risks", MaxAcceptedRisks),
			"run foci doctor revoke --all, and accept only the present risks again")
	}
	for i, id := range v.AcceptedRisks {
		if len(id) != riskIDLen || strings.Trim(id, "0123456789abcdef") != "" || i > 0 && id <= v.AcceptedRisks[i-1] {
			return foci.Errorf(foci.Invalid, "accepted risk %.20q: want IDs of %d hexadecimal digits, in ascending order", id, riskIDLen)
		}
	}
	return nil
}

type riskList []string

func (l *riskList) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[]string)(l), MaxAcceptedRisks, "accepted risks")
}
