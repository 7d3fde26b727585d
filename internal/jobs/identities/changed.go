package identities

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
)

// An identity that somebody has changed in Foci still gets the source's changes. The run compares the source with the
// identity's basis, and applies only the difference, so that the changes in Foci stay. The run never enables such an
// identity, and never extends its expiry.

// risk is a part of the source that can give an identity more access in Foci than at the source.
type risk struct {
	cause string // cause is a digest of that part.
	// problem says why the identity must be disabled. It is empty while Foci enforces the part.
	problem string
	kind    Kind // kind is the kind of the finding about the problem.
}

func newRisk(problem string, cause ...any) risk {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", cause))
	return risk{cause: hex.EncodeToString(sum[:6]), problem: problem, kind: Access}
}

// firstProblem returns the first risk that has a problem and whose cause is not among the known causes. The result is
// zero if there is no such risk.
func firstProblem(risks []risk, known []string) risk {
	for _, r := range risks {
		if r.problem != "" && !slices.Contains(known, r.cause) {
			return r
		}
	}
	return risk{}
}

// basis is the source's side of an identity at the last run. It is stored in [account.Import.Basis].
type basis struct {
	Policies []string  `json:"policies,omitempty"`
	Groups   []string  `json:"groups,omitempty"`
	Expires  time.Time `json:"expires,omitzero"`
	// Causes lists the causes of the identity's risks. An administrator who has enabled the identity has accepted them.
	Causes []string `json:"causes,omitempty"`
}

// original is an identity as the source has it, with the names in Foci.
type original struct {
	basis
	secret     string
	isDisabled bool // isDisabled reports whether the source has disabled the identity.
	risks      []risk
	provenance account.Import
}

// arrivesDisabled reports whether the identity must be disabled unless somebody has changed it in Foci.
func (o *original) arrivesDisabled() bool {
	return o.isDisabled || firstProblem(o.risks, nil).problem != ""
}

// setProvenance completes the original. The provenance gets the original's basis.
func (o *original) setProvenance(m account.Import) {
	for _, r := range o.risks {
		o.Causes = append(o.Causes, r.cause)
	}
	o.Causes = sortedSet(o.Causes)
	text, _ := json.Marshal(o.basis) // The expiry comes from JSON.
	m.Basis = string(text)
	o.provenance = m
}

// merge applies the source's changes to the settings of a changed identity. If it has to disable the identity although
// the source has not, it returns the reason.
func (o *original) merge(s *account.Settings) (reason risk) {
	var old basis
	risks := o.risks
	digest := func(m account.Import) string {
		settings, _, _ := strings.Cut(m.State, ".")
		return settings
	}
	switch {
	case json.Unmarshal([]byte(s.Import.Basis), &old) == nil:
	case digest(s.Import) == digest(o.provenance): // Release 0.9.0 stored no basis, but the source is unchanged.
		old = o.basis
	default:
		risks = append(slices.Clip(risks), newRisk("it was changed in both stores, and the earlier import did not record which policies it had attached"))
	}
	s.Policies = mergeNames(s.Policies, old.Policies, o.Policies)
	s.Groups = mergeNames(s.Groups, old.Groups, o.Groups)
	isNewExpiry := !o.Expires.IsZero() && !o.Expires.Equal(old.Expires)
	if isNewExpiry && (s.Expires.IsZero() || o.Expires.Before(s.Expires)) {
		s.Expires = o.Expires
	}
	if !o.isDisabled {
		reason = firstProblem(risks, old.Causes)
	}
	s.Disabled = s.Disabled || o.isDisabled || reason.problem != ""
	s.Secret = secretFor(s.Import, o.provenance, o.secret)
	s.Import.State, s.Import.Basis = o.provenance.State, o.provenance.Basis
	return reason
}

// mergeNames returns a list in Foci after the source has changed its own list from the old to the next names.
func mergeNames(inFoci, old, next []string) (merged []string) {
	for _, name := range inFoci {
		if slices.Contains(next, name) || !slices.Contains(old, name) {
			merged = append(merged, name)
		}
	}
	for _, name := range next {
		if !slices.Contains(old, name) {
			merged = append(merged, name)
		}
	}
	return merged
}

// amender calls a method such as [account.Users.Amend] for one identity.
type amender func(change func(*account.Settings) bool) error

// amend lets the change function edit an identity, and reports the update. It writes nothing in a dry run, or if the
// function has changed neither the provenance nor the disabled state.
func (r *run) amend(identity string, write amender, change func(*account.Settings)) error {
	var isUpdated bool
	err := write(func(s *account.Settings) bool {
		before := *s
		change(s)
		isUpdated = s.Import != before.Import || s.Disabled != before.Disabled
		return isUpdated && !r.DryRun
	})
	if err != nil {
		return fmt.Errorf("cannot store %s: %w", identity, err)
	}
	if isUpdated {
		r.reportStored(Updated, identity)
	}
	return nil
}

// outcome is the state of an identity after the run has stored it.
type outcome struct {
	isDisabled bool
	reason     risk // reason is zero unless the run has disabled an identity that the source has enabled.
}

// follow stores an identity, given the result of looking up its provenance. The lookup's error must be nil or
// [account.ErrChangedSinceImport]. The replace function writes an identity that nobody has changed, with the given secret.
func (r *run) follow(identity string, o *original, have account.Import, lookup error, replace func(secret string) error, write amender) (out outcome, err error) {
	if lookup == nil {
		out.isDisabled = o.arrivesDisabled()
		if !o.isDisabled {
			out.reason = firstProblem(o.risks, nil)
		}
		return out, r.store(identity, have, o.provenance, func() error { return replace(secretFor(have, o.provenance, o.secret)) })
	}
	err = r.amend(identity, write, func(s *account.Settings) {
		out.reason = o.merge(s)
		out.isDisabled = s.Disabled
	})
	switch {
	case err != nil, out.reason.problem != "":
	case out.isDisabled && !o.isDisabled:
		r.reportf(Kept, identity, "it was changed in Foci and is disabled there, so it stays disabled")
	default:
		r.reportf(Kept, identity, "it was changed in Foci, and keeps those changes beside the changes from the source")
	}
	return out, err
}
