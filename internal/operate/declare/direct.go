package declare

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// An administrator uses the command line when the cluster is in trouble, so a command must work with as few readable
// records as possible, and on full disks. A direct request ([Options.Direct]) is validated like any other request, but:
//
//   - It reads only its own resource, and only the records that hold the settings that it names. The stores check the
//     references to other resources when they write.
//   - It changes each record with one write, which may use the space that is reserved for revocations. It needs no meet,
//     because it changes one resource.
//   - It stores a secret without comparing or recording a digest.

// needs reports whether the plan depends on any of the given settings of its resources.
func (c *cluster) needs(settings ...string) bool {
	return c.direct == nil || slices.ContainsFunc(settings, func(name string) bool { return child(c.direct, name) != nil })
}

// readDirect returns a state that has only the request's resource.
func (r *Request) readDirect(ctx context.Context, cl *client.Client) (*cluster, error) {
	c := &cluster{cl: cl, session: cl.Session(client.SessionOptions{}), partial: true, direct: r.settings}
	return c, r.in.section.load(ctx, c, selection{names: []string{r.name}})
}

// ListChange is a value of [Settings] that changes a list of names, and keeps its other items. Unlike a new list, it
// does not conflict with a concurrent change. The request fails with NotFound if the list lacks a name to remove.
type ListChange struct{ Add, Remove []string }

// resolveLists replaces each [ListChange] in the request's settings with the resulting list.
func (r *Request) resolveLists(present *state) error {
	for setting, change := range r.lists {
		var names []string
		if v := lookUp(r.in.section, present, r.name); v.IsValid() {
			for _, item := range child(encode(v), setting).Content {
				names = append(names, item.Value)
			}
		}
		for _, name := range change.Remove {
			if !slices.Contains(names, name) || slices.Contains(change.Add, name) {
				return &FieldError{setting, foci.Errorf(foci.NotFound, "%v: %q is not in the list, so nothing was changed", r.target(), foci.Clip(name))}
			}
		}
		list := child(r.settings, setting)
		list.Content = nil
		for _, name := range without(append(names, change.Add...), change.Remove) {
			list.Content = append(list.Content, textNode(name))
		}
	}
	return nil
}
