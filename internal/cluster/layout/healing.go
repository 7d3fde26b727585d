package layout

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
)

// Healing is the part of a layout that controls automatic healing and records its work. All of its fields need feature
// level 4. See docs/internals/healing.md.
type Healing struct {
	// Policy is nil until an operator sets a policy. Use [Layout.HealingPolicy] to read the policy in effect.
	Policy      *HealingPolicy
	Maintenance []Maintenance
	Vacancies   []Vacancy
}

func (h *Healing) clone() Healing {
	c := Healing{Maintenance: slices.Clone(h.Maintenance), Vacancies: slices.Clone(h.Vacancies)}
	if h.Policy != nil {
		c.Policy = new(*h.Policy)
	}
	return c
}

// HealingPolicy holds the operator's settings for healing.
type HealingPolicy struct {
	Enabled bool `json:"enabled"`
	// DiskDelay is how long a disk must have failed before its ranges are rebuilt elsewhere.
	DiskDelay time.Duration `json:"disk_delay_ns"`
	// NodeDelay is how long a node must have been down before its ranges are rebuilt elsewhere.
	NodeDelay time.Duration `json:"node_delay_ns"`
	// Margin is the percentage of each disk that healing leaves free.
	Margin int `json:"margin_percent"`
}

// These constants are the defaults and the limits of a [HealingPolicy], and the limit of a [Maintenance].
const (
	DefaultDiskDelay = 10 * time.Minute
	DefaultNodeDelay = time.Hour
	DefaultMargin    = 10

	MinHealingDelay = 100 * time.Millisecond
	MaxHealingDelay = 30 * 24 * time.Hour
	MaxMargin       = 90
	MaxMaintenance  = 30 * 24 * time.Hour
)

// HealingPolicy returns the policy in effect. Healing is on by default.
func (l *Layout) HealingPolicy() HealingPolicy {
	if l.Policy != nil {
		return *l.Policy
	}
	return HealingPolicy{Enabled: true, DiskDelay: DefaultDiskDelay, NodeDelay: DefaultNodeDelay, Margin: DefaultMargin}
}

// Maintenance suspends healing for one node or for the whole cluster. The entry is in effect until healing removes it
// from the layout, which happens once the duration Left has elapsed on the keepers' monotonic clocks.
type Maintenance struct {
	Node  foci.NodeID `json:"node,omitzero"` // Node is zero for the whole cluster.
	Since foci.Epoch  `json:"since"`         // Since is the epoch at which the maintenance began.
	// Left is the remaining time when the entry was last written. Healing lowers Left from time to time, so that
	// restarts of the keepers cannot prolong the maintenance without limit.
	Left time.Duration `json:"left_ns"`
}

// InMaintenance reports whether healing is suspended for a node, by its own maintenance or by the cluster's.
func (h *Healing) InMaintenance(node foci.NodeID) bool {
	return slices.ContainsFunc(h.Maintenance, func(m Maintenance) bool { return m.Node.IsZero() || m.Node == node })
}

// VacancyState is the stage that a [Vacancy] has reached.
type VacancyState string

// The states of a vacancy, in their usual order.
const (
	Draining  VacancyState = "draining"  // The backend's ranges are moving away, and its data is still a source.
	Vacant    VacancyState = "vacant"    // The backend has no ranges and is not in Members.Backends. Its old data is obsolete.
	Returning VacancyState = "returning" // The backend is empty again, and a move gives it new ranges.
	Filled    VacancyState = "filled"    // The backend is an ordinary backend again. The entry only counts its failures.
)

// Cause says why healing has moved a backend's ranges away.
type Cause string

// The causes of a vacancy.
const (
	DiskFailed  Cause = "disk-failed"
	NodeDown    Cause = "node-down"
	DiskFailing Cause = "disk-failing"
)

// Vacancy records a backend whose ranges healing is moving away or has moved away. Once the moves have finished, the
// backend leaves [Members.Backends] like a removed backend, so that nothing waits for it. The vacancy keeps the fields
// that are needed to take the backend back.
type Vacancy struct {
	ID     foci.BackendID `json:"id"`
	Node   foci.NodeID    `json:"node"`
	Group  foci.Group     `json:"group"`
	Weight uint32         `json:"weight"`
	Dir    string         `json:"dir,omitempty"`
	DiskFields

	State VacancyState `json:"state"`
	Cause Cause        `json:"cause"`
	// Failures counts the backend's failures that occurred in close succession.
	Failures uint32 `json:"failures"`
	// Retired reports that the disk has produced too many errors. Only a blank disk may take its place.
	Retired bool `json:"retired,omitempty"`
	// PastSwitch means that some of the ranges of a draining backend already have new owners.
	PastSwitch bool `json:"past_switch,omitempty"`
	// Canceled means that an operator has canceled a move of healing. Healing then leaves the backend alone.
	Canceled bool `json:"canceled,omitempty"`
}

// VacancyOf returns a backend's vacancy, or nil if the backend has none.
func (h *Healing) VacancyOf(id foci.BackendID) *Vacancy {
	for i := range h.Vacancies {
		if h.Vacancies[i].ID == id {
			return &h.Vacancies[i]
		}
	}
	return nil
}

// IsVacant reports whether a backend has no ranges but may return. No move depends on the data of such a backend, so
// its node may delete the data.
func (h *Healing) IsVacant(id foci.BackendID) bool { return h.isIn(id, Vacant) }

func (h *Healing) isIn(id foci.BackendID, state VacancyState) bool {
	v := h.VacancyOf(id)
	return v != nil && v.State == state
}

func (h *Healing) dropVacancy(id foci.BackendID) {
	h.Vacancies = slices.DeleteFunc(h.Vacancies, func(v Vacancy) bool { return v.ID == id })
}

// IsGivingUpAll reports whether a backend gains no ranges, and all the ranges that it owns are being copied to other backends.
func (l *Layout) IsGivingUpAll(b *Backend) bool {
	return !l.hasMoveTo(b.ID) && len(l.unmovedRanges(b)) == 0
}

// IsBeingRemoved reports whether an operator is removing a backend or its node.
func (l *Layout) IsBeingRemoved(b *Backend) bool {
	if slices.ContainsFunc(l.Nodes, func(n Node) bool { return n.ID == b.Node && n.Leaving }) {
		return true
	}
	if l.IsPlanned(b) {
		main, err := l.backend(b.Disk)
		return err == nil && main.Leaving
	}
	return !l.isIn(b.ID, Draining) && l.IsGivingUpAll(b)
}
