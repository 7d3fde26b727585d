package declare

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/remote/job"
)

// Other requests, the command line and S3 clients can change a resource while a request runs. Overwriting such a change
// could restore access that was just revoked. A request therefore runs under a [peer.Watch], and stops at the first write
// that would overwrite a change. If the request has written nothing yet, it starts again:
//
//   - A conditional request checks its condition again.
//   - A direct request always continues, so that a concurrent change cannot make a revocation fail.
//   - Any other request continues only if the settings that it names have not changed.

// maxRestarts limits how often a request starts again.
const maxRestarts = 8

// Supervisor takes part in the execution of a request. Its methods may be called once for each start of the request.
type Supervisor interface {
	// IsConditional reports whether CheckVersion can fail.
	IsConditional() bool
	// CheckVersion fails unless the resource's present version meets the request's conditions.
	CheckVersion(version string) error
	// Run decides whether the plan is applied, and applies it.
	Run(context.Context, *Plan) error
}

// Execute plans a request, and passes the plan to the supervisor. The argument why is the reason in the layout's history.
// Execute ignores [Options.Prune] and [Options.Getenv].
//
// Execute fails with NotFound if the resource is missing, and with a [FieldError] if a setting is refused. It fails with
// PreconditionFailed if a new resource already exists, or if the resource to remove is in use or is not empty. It fails
// with Conflict if another client has changed the resource.
func (r *Request) Execute(ctx context.Context, cl *client.Client, why string, o Options, s Supervisor) error {
	if r.action == Create || r.action == Remove && !s.IsConditional() { // No concurrent change can invalidate these requests.
		p, err := r.plan(ctx, cl, why, o)
		if err != nil {
			return err
		}
		return s.Run(ctx, p)
	}
	var first *Plan
	for restarts := 0; ; restarts++ {
		watch := new(peer.Watch)
		watched := peer.With(cl, peer.Options{Watch: watch})
		present, err := r.watch(ctx, watched, o.Direct)
		if err == nil {
			err = s.CheckVersion(present.Version)
		}
		if err != nil {
			return err
		}
		p, err := r.plan(ctx, watched, why, o)
		if err != nil {
			return err
		}
		p.found = present
		if first == nil {
			first = p
		} else if !o.Direct && r.overtakes(first, p) {
			return peer.ErrChanged
		}
		err = s.Run(ctx, p)
		if err == nil || !watch.MayRestart() || restarts == maxRestarts && !o.Direct {
			return err
		}
	}
}

// watch reads the request's resource, and seals the client's watch, so that later reads are not recorded.
func (r *Request) watch(ctx context.Context, cl *client.Client, direct bool) (*Resource, error) {
	w := peer.OptionsOf(cl).Watch
	defer w.Seal()
	switch l := peer.Of(cl).Layout().Layout; r.in.Noun {
	case aBucket:
		w.SawBucket(l, r.name)
	case aQuota:
		w.SawBucket(l, r.name+"*")
	}
	if direct {
		_, err := r.readDirect(ctx, cl)
		return new(Resource), err
	}
	present, err := r.in.Get(ctx, cl, r.name)
	// One record defines all jobs, so a change to any job would be a conflict. Stop watching that record unless the
	// request concerns a job.
	if jobName(r.target()) == "" && child(r.settings, "notifications") == nil {
		w.Forget(job.Definitions)
	}
	return present, err
}

// overtakes reports whether the plan of a restarted request would overwrite a change that was made after the first
// plan.
func (r *Request) overtakes(first, later *Plan) bool {
	if len(r.secrets) > 0 && first.found.secrets != later.found.secrets {
		return true
	}
	planned := first.byID[r.target()].Differences
	if slices.Contains(planned, Difference{"disabled", "true", "false"}) { // The request enables a user, and someone may have disabled that user again meanwhile.
		return true
	}
	return slices.ContainsFunc(later.byID[r.target()].Differences, func(d Difference) bool {
		_, isRelative := r.lists[d.Setting]
		return !isRelative && !slices.Contains(planned, d)
	})
}

// Revokes reports whether the plan removes a resource, or may take access away.
func (p *Plan) Revokes() bool {
	isRemoval := func(e Edit) bool { return e.Action == Remove }
	narrows := func(s step) bool { return s.phase == narrowing || s.phase == switching }
	return slices.ContainsFunc(p.Edits, isRemoval) || slices.ContainsFunc(p.steps, narrows)
}

// errExists is the error of a creation that has lost a race.
func errExists(i id) error {
	return foci.Errorf(foci.PreconditionFailed, "%v already exists: change it, or choose another name", i)
}
