package layout

import (
	"errors"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
)

// ErrorText returns the text of an error for a user. In an automatic cluster, the text names each cause once, and has no
// groups and no node IDs. The snapshot may be nil.
func (s *Snapshot) ErrorText(err error) string {
	if s == nil || !s.IsAutomatic() {
		return err.Error()
	}
	return WithoutNodeIDs(NameNodes(byCause(err), s.Nodes), s.Nodes)
}

// byCause returns the text of an error with one line for each cause, instead of one line for each group.
func byCause(err error) string {
	all, ok := errors.AsType[foci.Replicas](err)
	if !ok || all.Error() == "" {
		return err.Error()
	}
	type cause struct {
		kind     foci.Kind
		example  string
		replicas int
		nodes    []string
	}
	var causes []cause
	for _, r := range all {
		if r.Err == nil {
			continue
		}
		kind := foci.KindOf(r.Err)
		i := slices.IndexFunc(causes, func(c cause) bool { return c.kind == kind })
		if i < 0 {
			i, causes = len(causes), append(causes, cause{kind: kind, example: bareText(r.Err)})
		}
		c := &causes[i]
		c.replicas++
		if r.Name != "" && !slices.Contains(c.nodes, r.Name) {
			c.nodes = append(c.nodes, r.Name)
		}
	}
	lines := make([]string, len(causes))
	for i, c := range causes {
		lines[i] = strings.TrimSuffix(display.Plural(c.replicas, "disk")+" of "+strings.Join(c.nodes, ", "), " of ") + ": " + c.example
	}
	return strings.Replace(err.Error(), all.Error(), strings.Join(lines, "\n"), 1)
}

// bareText returns a replica's error on one line, without saying where it occurred. It includes advice only for a full
// disk, because the enclosing error does not know about that cause.
func bareText(err error) string {
	if errors.Is(err, foci.ErrNoReserve) {
		return "the disk is full, because " + foci.ErrNoReserve.Error() + " (free space by removing those files)"
	}
	if errors.Is(err, foci.ErrNoSpace) {
		return "the disk is full (foci doctor shows how to free space)"
	}
	if e, ok := errors.AsType[*foci.Error](err); ok {
		err = &foci.Error{Kind: e.Kind, Msg: e.Msg, Err: e.Err}
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}
