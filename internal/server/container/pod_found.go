package container

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/server/kubeapi"
	"github.com/foci-store/foci/internal/transport/auth"
)

// The pods create a cluster in three steps:
//
//  1. Each pod whose volumes are empty registers as a founder in the shared Secret.
//  2. A pod that finds all pods registered generates the key and the layout, and writes them to the Secret.
//  3. Each pod copies the layout to its volume, if that is still the volume with which it registered.
//
// These invariants keep a new cluster away from existing data:
//
//  1. A pod whose volumes hold data never registers, so a single such pod prevents step 2.
//  2. No cluster is created while the release has a volume claim that no pod mounts.
//  3. A pod that starts erases the earlier registrations, and the running pods register again. A registration
//     therefore cannot outlive an earlier installation.
//  4. Step 2 is a compare-and-set on the Secret, so only one key and one layout take effect.

// rootName is the access key of the generated user.
const rootName = "admin"

// founder is the registration of a pod.
type founder struct {
	Volume string          `json:"volume"` // Volume is volumeState.Blank.
	Node   layout.PlanNode `json:"node,omitzero"`
	Place  layout.Place    `json:"place,omitzero"`
}

// found takes the next step in creating (founding) a new cluster. It returns the cluster if this pod has created it.
// The "shared" argument is the decoded Secret.
func (p *Pod) found(ctx context.Context, secret *kubeapi.Secret, shared *cluster) (*cluster, error) {
	if hasData, err := p.vol.holdsData(); hasData || err != nil {
		return nil, cmp.Or(err, error(waiting("the pod's volumes hold data but lack the key or the layout, so another pod or a backup has to restore Secret "+p.spec.Secret)))
	}
	if _, listed := shared.Founders[p.config.Name]; !listed || !p.registered {
		if err := p.register(ctx, secret, shared); err != nil {
			return nil, err
		}
		return p.syncSecret(ctx)
	}
	plan, err := p.plan(ctx, shared.Founders)
	if err != nil {
		return nil, err
	}
	if shared.layout, err = layout.Init(plan, rand.Reader); err != nil {
		return nil, fatal{err}
	}
	if err := encryptByDefault(shared.layout, p.config.Encryption.MasterKeyFile, p.log); err != nil {
		return nil, err
	}
	shared.layout.SpreadFirstKeepers(placesOf(shared.layout, shared.Founders))
	key, err := auth.NewKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	shared.keys, shared.Origin, shared.Generated = []auth.Key{key}, new(originOf(shared.layout)), true
	shared.token = cmp.Or(shared.token, account.NewSecret())
	if p.spec.Root == "" {
		shared.accessKey, shared.secretKey = cmp.Or(shared.accessKey, rootName), cmp.Or(shared.secretKey, account.NewSecret())
	}
	for name, f := range shared.Founders {
		shared.Founders[name] = founder{Volume: f.Volume}
	}
	if err := p.saveSecret(ctx, secret, shared); err != nil {
		return nil, err
	}
	p.log.Info("created a new cluster", "nodes", len(plan.Nodes), "secret", p.spec.Secret)
	return shared, nil
}

// placesOf returns the places of a new layout's nodes.
func placesOf(l *layout.Layout, founders map[string]founder) layout.Places {
	places := layout.Places{}
	for _, n := range l.Nodes {
		places[n.ID] = founders[n.Name].Place
	}
	return places
}

// register adds the pod to the founders.
func (p *Pod) register(ctx context.Context, secret *kubeapi.Secret, shared *cluster) error {
	if _, _, err := p.spec.config(p.config.Name, true); err != nil {
		return fatal{err}
	}
	group, err := p.pickGroup(ctx, &layout.Layout{})
	if err != nil {
		return err
	}
	own, err := p.planNode(group)
	if err != nil {
		return fatal{err}
	}
	if err := p.vol.update(func(s *volumeState) { s.Blank = cmp.Or(s.Blank, rand.Text()) }); err != nil {
		return fatal{err}
	}
	if !p.registered || shared.Founders == nil {
		shared.Founders = map[string]founder{}
	}
	shared.Founders[own.Name] = founder{p.vol.state().Blank, own, p.Placing.Place}
	if err := p.saveSecret(ctx, secret, shared); err != nil {
		return err
	}
	p.registered = true
	return nil
}

// plan returns the nodes of the new cluster, or the reason why the cluster cannot be created yet.
func (p *Pod) plan(ctx context.Context, founders map[string]founder) (*layout.Plan, error) {
	replicas, err := p.api.Replicas(ctx, p.spec.Release)
	if err != nil {
		return nil, err
	}
	if replicas == 0 {
		return nil, foci.Errorf(foci.NotReady, "the StatefulSet has no replicas")
	}
	claim, err := p.api.FindClaim(ctx, func(name string) bool { return p.spec.isUnmounted(name, replicas) })
	if err != nil {
		return nil, err
	}
	if claim != "" {
		return nil, waiting("no pod mounts the volume claim " + claim + ", which may hold an earlier cluster: raise replicas or disks, or delete that claim")
	}
	plan := &layout.Plan{Cluster: p.config.Cluster}
	var missing []string
	var places []layout.Place
	for i := range replicas {
		name := fmt.Sprint(p.spec.Release, "-", i)
		if f, ok := founders[name]; ok && f.Node.Name == name && len(f.Node.Backends) > 0 {
			plan.Nodes, places = append(plan.Nodes, f.Node), append(places, f.Place)
		} else {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		return nil, waiting("a new cluster needs every pod to start with empty volumes; waiting for " + strings.Join(missing, ", "))
	}
	if p.spec.Placement == topology.PlacementAutomatic || p.spec.Placement == "" && p.spec.Groups == 0 && !p.configuresGroup() {
		p.makeAutomatic(plan, places)
		return plan, nil
	}
	if err := p.limit.check(true); err != nil {
		return nil, fatal{err}
	}
	if len(p.spec.Zones) == 0 {
		topology.PlaceFounders(plan, places)
	}
	plan.DefaultGroups = plan.Groups() // The chart's values "groups" and "zones" set the number of replicas.
	return plan, nil
}
