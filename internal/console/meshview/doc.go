// Package meshview turns the mesh reports of a cluster's members into the data of the console's
// mesh page.
//
// [Build] combines one round of reports into a [Graph]. It compares them with the previous round to
// compute traffic rates and a list of changes. [Graph.Picture] and [Graph.Matrix] compute the
// coordinates of the two drawings, and [Graph.Link] describes one link with its channels.
//
// The package does no I/O and has no goroutines or locks. A Graph is immutable, so any number of
// goroutines may read it.
package meshview
