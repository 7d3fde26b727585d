// Package declare compares a cluster with a declaration in YAML, applies the difference, and prints a cluster's
// state in the same format. It implements foci apply and foci export.
//
// [NewPlan] works in four steps, and writes nothing:
//
//  1. It reads the present state of every kind of resource.
//  2. It decodes each declared resource over a copy of the resource's current settings, so omitted settings stay
//     unchanged. A prune resets the omitted settings that an earlier declaration has set; see omitted.go.
//  3. It checks the references between the resources of the resulting state.
//  4. It lets each kind validate its changes and add its steps to the plan.
//
// [Plan.Apply] runs the steps in the order of their phases; see phases.go. A step changes only declared settings, so
// a second run completes an interrupted run.
//
// The HTTP API changes one resource at a time, through a [Collection]. The plan of such a [Request] takes the same steps,
// but its state is partial: the state holds only the resources that are needed to validate the change (see selection.go).
// A request carries its secrets as strings, so its plan never reads a file or an environment variable.
//
// To add a kind of resource, implement the kind interface, and add the new kind to the state struct and to the sections
// list.
//
// The package has no goroutines that outlive a call. cluster.mu is never held with another lock.
package declare
