// Package reads implements the requests that only read a backend, such as queries, fetches, listings and scans. A
// store.Backend embeds an [API], so callers use these methods through the backend.
//
// The only state is the function that watches [Forms], and the position of each [Content]. The package has no goroutines
// or locks. Each request enters the [reader.Reader] for its duration, and a Content enters once for each block.
package reads
