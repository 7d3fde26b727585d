package check

import (
	"errors"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// currentLimit is the longest time that the linearizability check of one versioned object may take.
const currentLimit = time.Minute

// checkCurrent checks that the current content is linearizable. The model is a stack of versions,
// from which a deletion may remove any version. Like [Register], it ignores appended values.
func (c *versionCheck) checkCurrent() error {
	if slices.ContainsFunc(c.ops, func(o *VersionOp) bool { return o.Action == ImportVersion }) {
		return nil
	}
	model := porcupine.Model{
		Init:  func() any { return []*VersionOp(nil) },
		Step:  func(state, input, _ any) (bool, any) { return c.step(state.([]*VersionOp), input.(*VersionOp)) },
		Equal: func(a, b any) bool { return slices.Equal(a.([]*VersionOp), b.([]*VersionOp)) },
	}
	var events []porcupine.Operation
	for _, o := range c.ops {
		if c.affectsCurrent(o) {
			events = append(events, porcupine.Operation{ClientId: len(events), Input: o, Call: o.Call, Return: c.latest(o)})
		}
	}
	switch porcupine.CheckOperationsTimeout(model, events, currentLimit) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return errors.New("linearizability was not decided in time")
	}
	return errors.New("the current content is not linearizable")
}

// latest returns the time by which an operation has taken effect, if it ever does.
func (c *versionCheck) latest(o *VersionOp) int64 {
	if at, known := c.known[o.Name]; known && o.Action == AddVersion && o.Outcome == Unknown {
		return max(at, o.Call)
	}
	return o.end()
}

// affectsCurrent reports whether the model needs an operation. It omits operations with an unknown
// outcome that left no trace, because each of them doubles the search.
func (c *versionCheck) affectsCurrent(o *VersionOp) bool {
	switch _, known := c.known[o.Name]; {
	case o.Outcome == Acknowledged:
		return o.Action == AddVersion || o.Action == DeleteVersion || o.Action == ReadCurrent || o.Action == ListVersions
	case o.Outcome == Failed:
		return false
	case o.Action == AddVersion:
		return known || o.Value == "" && o.Null
	case o.Action != DeleteVersion:
		return false
	}
	return o.Name == AnyNull || !slices.ContainsFunc(c.ops, func(d *VersionOp) bool {
		return d.Action == DeleteVersion && d.Name == o.Name && d.Outcome != Failed && d.Call < o.Call && (d.Outcome == Unknown || d.Return < o.Call)
	})
}

func (c *versionCheck) step(stack []*VersionOp, o *VersionOp) (bool, []*VersionOp) {
	current := ""
	if len(stack) > 0 {
		current = stack[len(stack)-1].Value
	}
	without := func(gone func(*VersionOp) bool) []*VersionOp { return slices.DeleteFunc(slices.Clone(stack), gone) }
	switch {
	case o.Action == ReadCurrent || o.Action == ListVersions:
		return o.Value == current, stack
	case o.Action == DeleteVersion:
		return true, without(func(a *VersionOp) bool { return a.Name == o.Name || o.Name == AnyNull && c.isNull(a) })
	case o.Expected != nil && o.Expected[0] != current:
		_, known := c.known[o.Name]
		return o.Outcome == Unknown && !known, stack
	}
	return true, append(without(func(a *VersionOp) bool { return c.isNull(o) && c.isNull(a) }), o)
}
