package api

import (
	"context"
	"net/http"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/declare"
)

// attachment describes the body of a request that attaches a policy, for the OpenAPI document.
type attachment struct {
	Name string `json:"name"`
}

// attachmentRoutes returns the routes that attach one policy to a user, a user group or a role, or detach one policy.
func (k collection) attachmentRoutes() []Route {
	all, noun := Prefix+k.Section+"/{name}/policies", k.singular()
	return []Route{
		{
			Method: http.MethodPost, Path: all, id: "attach" + capitalized(noun) + "Policy", summary: "Attach one policy to a " + noun, action: k.auditNoun() + ".attach",
			request: typeOf[attachment], response: k.resourceSchema, handle: k.editPolicies(true),
		},
		{
			Method: http.MethodDelete, Path: all + "/{key}", id: "detach" + capitalized(noun) + "Policy", summary: "Detach one policy from a " + noun,
			action: k.auditNoun() + ".detach", handle: k.editPolicies(false),
		},
	}
}

// editPolicies returns a handler that replaces the list of policies only if the resource has not changed. The handler
// retries after a conflict, so concurrent requests do not undo each other's changes.
func (k collection) editPolicies(attaches bool) handler {
	return func(ctx context.Context, c *call) (any, error) {
		if err := c.refuseOtherFields("the field is unknown: send only the policy's name"); err != nil {
			return nil, err
		}
		for restarts := 0; ; restarts++ {
			patch, err := k.policiesPatch(ctx, c, attaches)
			if err != nil {
				return nil, err
			}
			response, err := k.edit(declare.Change)(ctx, patch)
			if !attaches && !c.dryRun {
				response = nil // A removal has no body and no ETag.
			}
			if err != errOtherVersion && foci.KindOf(err) != foci.Conflict || restarts == 2*account.MaxAttached {
				return response, err
			}
		}
	}
}

// policiesPatch returns the conditional PATCH that has the effect of a call.
func (k collection) policiesPatch(ctx context.Context, c *call, attaches bool) (*call, error) {
	present, err := k.Get(ctx, c.Client, c.name)
	if err != nil {
		return nil, err
	}
	if err := c.CheckVersion(present.Version); err != nil {
		return nil, err
	}
	names, _ := present.Settings["policies"].([]any)
	switch at := slices.Index(names, any(c.key)); {
	case attaches && at >= 0:
		return nil, foci.Errorf(foci.PreconditionFailed, "%s %s already has the policy %s", k.Noun, c.name, c.key)
	case attaches:
		names = append(names, c.key)
	case at < 0:
		return nil, foci.Errorf(foci.NotFound, "%s %s has no policy %q", k.Noun, c.name, foci.Clip(c.key))
	default:
		names = slices.Delete(names, at, at+1)
	}
	patch := *c
	patch.fields, patch.conditions = map[string]any{"policies": names}, [][]string{{present.Version}}
	return &patch, nil
}
