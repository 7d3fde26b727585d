// Package api serves the routes of the HTTP API for administration. Package portal authenticates the tokens, and calls
// [Serve].
//
// One table, [Routes], drives both the dispatch and the OpenAPI document. The routes of resources make their changes
// through package declare, so they share the validation, the risks and the order of steps with foci apply.
// The files resources.yaml and reports.yaml hold the descriptions and the enums of the document's properties.
//
// A resource can consist of several records and an entry in the layout. Each write of a change is a compare-and-set
// against the state that the change has read; see [declare.Request.Execute]. A conditional change also holds the
// resource's lock, unless the change revokes access. A change that holds the lock sends no request to another store.
//
// The package keeps no state between requests, and has no mutexes. A lock session runs one goroutine.
package api
