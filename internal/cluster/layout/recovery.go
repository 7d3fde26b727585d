package layout

import "github.com/foci-store/foci"

// MaxRecoveryCopies limits [Recovery.Copies].
const MaxRecoveryCopies = 4

// Recovery describes the recovery key, to which the nodes seal the keys in a backup. It is a part of the layout and not
// a record, because an administrator can write any record, and could thus bring back a replaced key. The value is
// immutable.
type Recovery struct {
	// Recipient is the public half of the key. A node trusts it only after it has decrypted one of the entries in
	// Copies.
	Recipient string `json:"recipient"`
	// Confirmed reports that the owner has proved possession of the key.
	Confirmed bool `json:"confirmed,omitempty"`
	// Copies holds the secrets of package recoverykey, encrypted once for each recent cluster key, oldest first.
	Copies RecoveryCopies `json:"copies"`
}

// RecoveryCopies is the type of [Recovery.Copies].
type RecoveryCopies [][]byte

// UnmarshalJSON limits the length of the list.
func (c *RecoveryCopies) UnmarshalJSON(b []byte) error {
	return decodeList(b, (*[][]byte)(c), MaxRecoveryCopies, "copies of the recovery key's secrets")
}

// WithRecovery returns the successor of l that has the given recovery key.
func (l *Layout) WithRecovery(r *Recovery) (*Layout, error) {
	next := newDraft(l)
	next.Recovery = r
	return next.validated()
}

func (v *validator) checkRecovery() error {
	if r := v.Recovery; r != nil && (r.Recipient == "" || len(r.Copies) == 0 || len(r.Copies) > MaxRecoveryCopies) {
		return foci.Errorf(foci.Invalid, "the recovery key needs a public half, and 1 to %d copies of its secrets", MaxRecoveryCopies)
	}
	return nil
}
