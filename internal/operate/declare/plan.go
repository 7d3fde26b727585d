package declare

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/table"
)

// Options configures a plan.
type Options struct {
	// Prune removes the resources that a section of the declaration does not list. It never removes a bucket.
	// It also resets the settings that an earlier declaration has set, and that this declaration omits.
	Prune bool
	// AcceptRisks permits the edits that have [Edit.Risks].
	AcceptRisks bool
	// Direct makes a request that creates or changes a resource read and write as little as possible; see direct.go.
	// Such a request cannot be conditional. It supports no jobs, and of a bucket only the settings in the layout, the
	// limit and the publishers.
	Direct bool
	// SkipDigests is for a caller with its own record of secrets. Every secret then counts as changed.
	SkipDigests bool
	// Getenv returns the environment variables that hold secrets.
	Getenv func(name string) string
	// Timeout limits the creation of one bucket.
	Timeout time.Duration
	// Notify receives the messages for the administrator that are not about a specific edit.
	Notify func(message string)
}

// The values of [Edit.Action].
const (
	Create = "create"
	Change = "change"
	Remove = "remove"
)

// Edit describes the change to one resource. It holds no secret. Its JSON form is the output of the command line.
type Edit struct {
	Action      string       `json:"action"`
	Kind        string       `json:"kind"`
	Name        string       `json:"name"`
	Differences []Difference `json:"differences,omitempty"`
	// Risks lists the ways in which the edit removes a setting, expires data, lifts a block or cannot be undone.
	Risks    []string `json:"risks,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

// Difference is a setting that changes. A value ends with a newline if it is a document or a list with one rule per line.
type Difference struct {
	Setting string `json:"setting"`
	From    string `json:"from"`
	To      string `json:"to"`
}

// Plan holds the validated changes that make a cluster match a declaration.
type Plan struct {
	// Edits is empty if the cluster already matches the declaration.
	Edits []Edit
	// Omitted has a sentence for each setting that an earlier declaration has set, and that this declaration omits.
	// Edits resets these settings only in a prune.
	Omitted []string

	*cluster
	declaration *Declaration
	options     Options
	why         string // why is the reason in the layout's history.
	next        state
	graph       graph // graph describes next.
	entries     []*entry
	byID        map[id]*entry
	protected   map[id]bool // protected has the resources that are never pruned.
	probes      []action    // probes run before the first step, and change nothing.
	found       *Resource   // found is the resource that a watched request has read.
	steps       []step
	hasWritten  bool       // hasWritten reports that a step has taken effect.
	batch       peer.Batch // batch holds the settings that have not been committed yet.
	mixed       []mixedChange
	digests     digests
	memories    map[string]*memory // memories has the sections whose declared settings are recorded.
	grants      account.Grants     // grants is nil until a bucket is created or removed.
	move        *report.GroupPlan  // move is the latest change of groups that the plan has started.

	destinationSecrets map[string]destination.Secret // destinationSecrets has the secrets that the plan stores.
	// readSecret returns a declared secret. Only the plan of a declaration gets a function that reads files and variables.
	readSecret func(secretSlot, *secretRef) (string, error)
}

// NewPlan compares a cluster with a declaration, validates the changes and reads their secrets. It writes nothing.
// It needs an administrator's client.
func NewPlan(ctx context.Context, cl *client.Client, d *Declaration, o Options) (*Plan, error) {
	c, err := readCluster(ctx, cl, false)
	if err != nil {
		return nil, err
	}
	p, err := mergedPlan(ctx, c, d, o)
	if err != nil {
		return nil, err
	}
	p.why = "foci apply"
	p.readSecret = func(s secretSlot, r *secretRef) (string, error) { return p.resolve(r, s.file.dir) }
	if err := p.addSteps(ctx); err != nil {
		return nil, err
	}
	p.addRecordingSteps()
	return p, nil
}

// mergedPlan returns a plan that has the declared state and the entries, but no steps.
func mergedPlan(ctx context.Context, c *cluster, d *Declaration, o Options) (*Plan, error) {
	p := &Plan{cluster: c, declaration: d, options: o, byID: map[id]*entry{}, protected: map[id]bool{}}
	p.destinationSecrets, p.memories = map[string]destination.Secret{}, map[string]*memory{}
	if err := p.protectProvisioned(ctx); err != nil {
		return nil, err
	}
	for _, s := range sections {
		if err := s.merge(ctx, p); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// addSteps validates the entries, and adds their steps and edits.
func (p *Plan) addSteps(ctx context.Context) error {
	p.dropKeysOfRemovedUsers()
	p.graph = graphOf(&p.next)
	for _, check := range []action{p.checkReferences, p.checkKeyPolicies, p.checkJobs} {
		if err := check(ctx); err != nil {
			return err
		}
	}
	for _, e := range p.entries {
		if err := e.plan(ctx); err != nil {
			return err
		}
	}
	p.schedule()
	for _, e := range p.entries {
		if e.changed() || e.Action == Remove {
			e.Kind, e.Edit.Name = e.noun, e.name
			p.Edits = append(p.Edits, e.Edit)
		}
	}
	return nil
}

func (p *Plan) addEntry(e *entry) {
	p.entries, p.byID[e.id] = append(p.entries, e), e
}

// addRemoval prunes a resource that no file lists. Errors point to the section in the given file.
func (p *Plan) addRemoval(i id, f *file, section string, r remover) {
	e := &entry{id: i, file: f, key: child(f.root, section), Edit: Edit{Action: Remove}}
	e.plan = func(context.Context) error {
		when, run := r.remove(p, i.name)
		p.add(when, e, run)
		if _, hasSecrets := lookUp(sectionFor(i.noun), &p.old, i.name).Interface().(secretHolder); hasSecrets {
			p.add(moving, e, func(ctx context.Context) error { return p.forgetSecrets(ctx, i) }) // This phase is the last.
		}
		return nil
	}
	p.addEntry(e)
}

// DeployedUsers returns the names of the users that a container or a pod has ever declared.
func DeployedUsers(ctx context.Context, s *client.Session) ([]string, error) {
	records := table.New[any](s, reserved.Bucket, reserved.Declared+reserved.Users)
	return table.Collect(ctx, records, func(_ context.Context, name string) (string, error) { return name, nil })
}

// protectProvisioned keeps a prune from removing the users that a container or the Helm chart has declared. The
// deployment would not create those users again.
func (p *Plan) protectProvisioned(ctx context.Context) error {
	if !p.options.Prune || len(p.declaration.filesWith("users")) == 0 {
		return nil
	}
	names, err := DeployedUsers(ctx, p.session)
	for _, name := range names {
		if _, exists := p.old.Users[name]; exists && !p.declaration.lists("users", name) {
			p.protected[id{aUser, name}] = true
			p.options.Notify(fmt.Sprintf("user %s is not pruned, because foci serve, a container or the Helm chart has created it; use foci user rm", name))
		}
	}
	return err
}

// checkReferences fails if a resource would need a missing resource, unless that reference is already broken.
func (p *Plan) checkReferences(context.Context) error {
	if p.options.Direct {
		return nil
	}
	before := graphOf(&p.old)
	for _, from := range p.graph.sortedIDs() {
		for _, r := range p.graph[from] {
			switch {
			case p.graph.has(r.to), r.to.noun == aBucket && p.fileSystems[r.to.name]:
			case before.has(r.to):
				return p.byID[r.to].refuseRemoval(fmt.Sprintf("%v needs it", from), "it", fmt.Sprintf("change %v", from))
			case !slices.Contains(before[from], r):
				return p.byID[from].refuse(r.setting, "there is no %s %q: %s it, or correct the name", r.to.noun, foci.Clip(r.to.name), p.wording("declare", "create"))
			}
		}
	}
	return nil
}

// checkJobs fails if two jobs would have the same name, or if there would be too many jobs.
func (p *Plan) checkJobs(context.Context) error {
	owners := map[string]bool{}
	for _, j := range p.jobs {
		if j.Kind != job.Notification {
			owners[j.Name] = true
		}
	}
	for _, action := range []string{Remove, Create} {
		for _, e := range p.entries {
			switch name := jobName(e.id); {
			case name == "" || e.Action != action:
			case action == Remove:
				delete(owners, name)
			case owners[name]:
				return e.refuse("", "another job is named %s: choose another name", name)
			default:
				owners[name] = true
			}
		}
	}
	count := len(owners)
	for _, b := range p.next.Buckets {
		count += len(b.Notifications)
	}
	for _, j := range p.jobs {
		if _, isRead := p.old.Buckets[j.Bucket]; p.partial && !isRead && j.Kind == job.Notification {
			count++
		}
	}
	if count > job.MaxJobs {
		return invalid("the cluster would have %d jobs and notification rules: want at most %d", count, job.MaxJobs)
	}
	return nil
}

// wording chooses between the text for a declaration and the text for a [Request].
func (p *Plan) wording(declaration, request string) string {
	if p.partial {
		return request
	}
	return declaration
}

// Check fails with PreconditionFailed if the plan has risks that its options do not accept.
func (p *Plan) Check() error {
	var risky []string
	for _, e := range p.Edits {
		if len(e.Risks) > 0 {
			risky = append(risky, e.Kind+" "+e.Name)
		}
	}
	if len(risky) == 0 || p.options.AcceptRisks {
		return nil
	}
	return &foci.Error{
		Kind: foci.PreconditionFailed, Msg: "nothing was changed, because the changes to " + foci.Clip(strings.Join(risky, ", ")) + " have risks",
		Fix: "read the risks in the diff, and pass --accept-risks",
	}
}

// Apply makes the changes, and stops at the first error. A new plan then completes the work.
func (p *Plan) Apply(ctx context.Context) error {
	if err := p.Check(); err != nil {
		return err
	}
	for _, probe := range p.probes {
		if err := probe(ctx); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
	}
	err := p.runSteps(ctx)
	if err == nil || p.options.Direct && !p.hasWritten {
		return err
	}
	return fmt.Errorf("%w; earlier changes stay in effect, so remove the cause and %s again", err, p.wording("apply the declaration", "try"))
}
