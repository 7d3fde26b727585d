package bucketlayout

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
)

// EncryptionKeys returns the sorted names of the master keys: the keys that are in use, and the unused keys
// that one of the nodes reports. The first write with an unused key fails unless every node has that key.
func EncryptionKeys(ctx context.Context, c *client.Client) ([]string, error) {
	p := peer.Of(c)
	var s status.Keys // A node report includes these fields.
	if err := p.AnyNode(func(n foci.NodeID) error { return p.Ask(ctx, n, status.AskNode, &s) }); err != nil {
		return nil, err
	}
	return keyring.Names(slices.Concat(p.Layout().MasterKeys(), s.MasterKeys)), nil
}

// KeyState says whether the cluster needs a generation of a master key.
type KeyState string

// The states of a master key's generation.
const (
	KeyInUse  KeyState = "in use" // stored data needs this generation
	KeyUnused KeyState = "unused" // the newest generation of a name under which nothing has been encrypted
	KeyNext   KeyState = "next"   // a newer generation than the one in use; see [RotateMasterKey]
	KeyOld    KeyState = "old"    // only earlier backups may need this generation
)

// MasterKey describes one generation of a master key, and lists the nodes by whether they have it.
type MasterKey struct {
	report.KeyFingerprint
	State   KeyState `json:"state"`
	Nodes   []string `json:"nodes,omitempty"`   // Nodes have the key.
	Missing []string `json:"missing,omitempty"` // Missing lists the nodes that lack the key.
	Unknown []string `json:"unknown,omitempty"` // Unknown lists the nodes that did not report their keys.
}

// keyLayoutTimeout limits how long [MasterKeys] waits for the layout of the node that it has asked.
const keyLayoutTimeout = 5 * time.Second

// MasterKeys lists the master keys that the layout uses or that any node has, sorted by name. It needs the right
// to read all buckets.
func MasterKeys(ctx context.Context, c *client.Client) ([]MasterKey, error) {
	p := peer.Of(c)
	var latest report.NodeReport
	if err := p.AnyNode(func(n foci.NodeID) error { return p.Ask(ctx, n, status.AskNode, &latest) }); err != nil {
		return nil, err
	}
	if err := p.AwaitLayout(ctx, latest.Epoch, p.Now()+keyLayoutTimeout); err != nil {
		return nil, err
	}
	l := p.Layout()
	reports := p.KeyReports(ctx, l.Nodes)
	if !slices.ContainsFunc(reports, func(r peer.KeyReport) bool { return r.Err == nil }) {
		return nil, reports[0].Err
	}
	inUse := l.MasterKeys()
	all := slices.Clone(inUse)
	for _, r := range reports {
		for _, m := range r.MasterKeys {
			if !slices.Contains(all, m) {
				all = append(all, m)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b keyring.Master) int { return strings.Compare(a.Name, b.Name) })
	keys := make([]MasterKey, len(all))
	for i, m := range all {
		keys[i] = describeKey(m, inUse, reports)
	}
	return keys, nil
}

func describeKey(m keyring.Master, inUse []keyring.Master, reports []peer.KeyReport) MasterKey {
	k := MasterKey{KeyFingerprint: report.KeyFingerprint{Name: m.Name, Fingerprint: m.Fingerprint.String()}, State: KeyOld}
	isNewest := false
	for _, r := range reports {
		switch {
		case r.Err != nil:
			k.Unknown = append(k.Unknown, r.Node)
		case keyring.Has(r.MasterKeys, m.Fingerprint):
			k.Nodes = append(k.Nodes, r.Node)
		default:
			k.Missing = append(k.Missing, r.Node)
		}
		if newest, ok := keyring.Newest(r.MasterKeys, m.Name); ok && newest == m.Fingerprint {
			isNewest = true
		}
	}
	_, nameUsed := keyring.Newest(inUse, m.Name)
	switch {
	case keyring.Has(inUse, m.Fingerprint):
		k.State = KeyInUse
	case isNewest && nameUsed:
		k.State = KeyNext
	case isNewest:
		k.State = KeyUnused
	}
	return k
}

// RotateMasterKey makes the cluster use the newest generation of the named master key, and returns that
// generation. It rewrites no object. It requires administrator rights, and fails unless every node is up and
// has the same newest generation. The why argument is recorded in the layout history.
//
// The rotation is a single layout change, and the call can be repeated after any error.
func RotateMasterKey(ctx context.Context, c *client.Client, name, why string) (report.KeyFingerprint, error) {
	p := peer.Of(c)
	if _, err := p.RotateKey(ctx, name, cmp.Or(why, peer.DefaultWhy)); err != nil {
		return report.KeyFingerprint{}, err
	}
	d := p.Layout().CurrentKey(name)
	if d == nil {
		return report.KeyFingerprint{}, foci.Errorf(foci.Protocol, "the node reported a rotation of master key %q, but its layout has no such key", name)
	}
	return report.KeyFingerprint{Name: name, Fingerprint: d.Master.String()}, nil
}
