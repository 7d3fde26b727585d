package topology

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
)

// HealingPolicy holds the settings of automatic healing.
type HealingPolicy struct {
	Enabled bool `json:"enabled"`
	// DiskDelay is how long a disk must have failed before its data is rebuilt on other disks.
	DiskDelay time.Duration `json:"disk_delay_ns"`
	// NodeDelay is how long a node must have been down before its data is rebuilt on other nodes.
	NodeDelay time.Duration `json:"node_delay_ns"`
	// Margin is the percentage of each disk that healing leaves free.
	Margin int `json:"margin_percent"`
}

// HealingStatus describes what automatic healing is doing, and why it waits.
type HealingStatus struct {
	HealingPolicy
	// Decider names the keepers' leader, which makes the decisions. It is empty if no leader has responded.
	Decider string `json:"decider,omitempty"`
	// Error says why healing cannot change the layout at the moment, or is empty.
	Error string `json:"error,omitempty"`

	Maintenance []Maintenance    `json:"maintenance"`
	Backends    []HealingBackend `json:"backends"`
	Waits       []HealingWait    `json:"waits"`
	// Actions lists healing's changes among the layout's last 50 changes, oldest first.
	Actions []HealingAction `json:"actions"`
	// Gaps has an entry for each group in which healing would be unable to rebuild some working disk if that disk
	// failed. It is empty while healing is off.
	Gaps []HealingGap `json:"gaps"`
	// GapsPending reports that Gaps is unknown, because the keeper has only just started.
	GapsPending bool `json:"gaps_pending,omitempty"`
	// Placement is nil in a manual cluster, and if no keeper has responded.
	Placement *PlacementProgress `json:"placement,omitempty"`
}

// These parts of a [HealingStatus] come unchanged from the keeper.
type (
	PlacementProgress = status.PlacementProgress
	HealingGap        = status.HealingGap
	HealingWait       = status.HealingWait
	RemedyStep        = status.RemedyStep
)

// Maintenance is a period in which healing is suspended.
type Maintenance struct {
	Node      string        `json:"node,omitempty"` // Node is the name of a node, or is empty for the whole cluster.
	Remaining time.Duration `json:"remaining_ns"`
}

// These are the states of a backend that healing is working on.
const (
	BackendDraining  = "draining"  // The backend's data is being rebuilt on other disks, or is moving there.
	BackendVacant    = "vacant"    // The backend stores nothing, and gets data again when it has a working disk.
	BackendReturning = "returning" // The backend is receiving its share of the data again.
)

// HealingBackend describes a backend that healing is working on.
type HealingBackend struct {
	ID    foci.BackendID `json:"id"`
	Node  string         `json:"node"` // Node is the name of the backend's node.
	Group foci.Group     `json:"group"`
	State string         `json:"state"` // State is BackendDraining, BackendVacant or BackendReturning.
	Cause string         `json:"cause"` // Cause is "disk-failed", "disk-failing" or "node-down".
	// Retired reports that the disk has produced too many errors, so that only a blank disk can take its place.
	Retired bool `json:"retired,omitempty"`
}

// HealingAction is a layout change that healing has made.
type HealingAction struct {
	Epoch foci.Epoch `json:"epoch"` // Epoch identifies the action. Later actions have higher epochs.
	Time  time.Time  `json:"time"`
	What  string     `json:"what"` // What describes the problem and the change that healing has made.
}

// Healing returns the state of automatic healing. It needs the right to read all buckets. If no keeper responds, the
// result has no waits, and its Error field says why.
func Healing(ctx context.Context, c *client.Client) (*HealingStatus, error) {
	p := peer.Of(c)
	r, from, err := p.AskHealing(ctx)
	switch {
	case foci.KindOf(err) == foci.Denied:
		return nil, err
	case err != nil && ctx.Err() != nil:
		return nil, peer.Canceled(context.Cause(ctx))
	case err != nil:
		r = &status.Healing{Error: "no keeper has reported on healing: " + err.Error()}
	case !r.IsLeader:
		r.Error = "the keepers have no leader, or the leader does not respond"
	}
	_ = p.AwaitLayout(ctx, r.Epoch, p.Now()+time.Second) // After an error, only the latest actions are missing.
	l := p.Layout()
	s := describeHealing(l, r)
	if r.IsLeader {
		s.Decider = peer.NodeName(l, from)
	}
	return s, nil
}

// describeHealing combines a layout with a keeper's report.
func describeHealing(l *layout.Snapshot, r *status.Healing) *HealingStatus {
	s := &HealingStatus{
		HealingPolicy: HealingPolicy(l.HealingPolicy()), Error: peer.WithNodeNames(l, r.Error),
		Maintenance: []Maintenance{}, Backends: []HealingBackend{}, Actions: []HealingAction{},
		Gaps: []HealingGap{}, Waits: append([]HealingWait{}, r.Waits...), Placement: r.Placement,
	}
	if s.Enabled { // The keeper may have computed the gaps before healing was turned off.
		s.GapsPending = r.GapsPending
		s.Gaps = append(s.Gaps, r.Gaps...)
	}
	for _, m := range l.Maintenance {
		if i := slices.IndexFunc(r.Maintenance, func(timed layout.Maintenance) bool { return timed.Since == m.Since }); i >= 0 {
			m = r.Maintenance[i]
		}
		s.Maintenance = append(s.Maintenance, Maintenance{Node: peer.NodeName(l, m.Node), Remaining: m.Left})
	}
	for _, v := range l.Vacancies {
		state := healingStateOf(l, v.ID)
		if l.IsAutomatic() && !v.Disk.IsZero() { // An operator knows only the disk.
			v.ID, v.Group = v.Disk, 0
		}
		if state != "" && !slices.ContainsFunc(s.Backends, func(b HealingBackend) bool { return b.ID == v.ID }) {
			s.Backends = append(s.Backends, HealingBackend{ID: v.ID, Node: peer.NodeName(l, v.Node), Group: v.Group, State: state, Cause: string(v.Cause), Retired: v.Retired})
		}
	}
	for _, e := range l.History {
		if what, isAction := strings.CutPrefix(e.Why, status.HealingPrefix); isAction {
			s.Actions = append(s.Actions, HealingAction{Epoch: e.Epoch, Time: e.Time, What: what})
		}
	}
	return s
}

// healingStateOf returns the state of a backend that healing is working on, and "" for any other backend.
func healingStateOf(l *layout.Snapshot, id foci.BackendID) string {
	if v := l.VacancyOf(id); v != nil && v.State != layout.Filled {
		return string(v.State)
	}
	return ""
}

// HealingChange changes the settings in a [HealingPolicy]. Turning healing off also cancels its moves that are still
// copying.
type HealingChange struct {
	status.PolicyRequest
	Why string // Why is recorded in the layout history.
}

// SetHealing changes the settings of automatic healing, and returns the new settings. After the call, healing also
// restarts any of its moves that an administrator has canceled. The call needs administrator rights, and may be
// repeated after any error.
func SetHealing(ctx context.Context, c *client.Client, ch HealingChange) (HealingPolicy, error) {
	if err := peer.Of(c).ChangeSetting(ctx, &status.ChangeRequest{Healing: &ch.PolicyRequest, Why: cmp.Or(ch.Why, peer.DefaultWhy)}); err != nil {
		return HealingPolicy{}, err
	}
	return HealingPolicyOf(c), nil
}

// HealingPolicyOf returns the settings in the client's current layout. It sends no request and needs no rights.
func HealingPolicyOf(c *client.Client) HealingPolicy {
	return HealingPolicy(peer.Of(c).Layout().HealingPolicy())
}

// MaintenanceOptions are the options of [StartMaintenance] and [EndMaintenance].
type MaintenanceOptions struct {
	Node foci.NodeID // Node is zero for the whole cluster.
	Why  string      // Why is recorded in the layout history.
}

// StartMaintenance suspends healing for a node or for the cluster. The maintenance expires after d, and replaces an
// earlier maintenance of the same scope. The call has the same requirements as [SetHealing].
func StartMaintenance(ctx context.Context, c *client.Client, d time.Duration, o MaintenanceOptions) error {
	if d <= 0 {
		return foci.Errorf(foci.Invalid, "the maintenance lasts %v, want more than 0s", d)
	}
	return setMaintenance(ctx, c, d, o)
}

// EndMaintenance ends the maintenance of a node. Without a node, it ends the maintenance of the cluster and of every node.
// It succeeds if there is no such maintenance. The call has the same requirements as [SetHealing].
func EndMaintenance(ctx context.Context, c *client.Client, o MaintenanceOptions) error {
	return setMaintenance(ctx, c, 0, o)
}

func setMaintenance(ctx context.Context, c *client.Client, d time.Duration, o MaintenanceOptions) error {
	q := &status.MaintenanceRequest{Node: o.Node, For: d}
	return peer.Of(c).ChangeSetting(ctx, &status.ChangeRequest{Maintenance: q, Why: cmp.Or(o.Why, peer.DefaultWhy)})
}
