// Package reads implements the requests that only read a backend, such as queries, fetches, listings and scans. A
// store.Backend embeds an [API], so callers use these methods through the backend.
//
// The only state is the callback that was passed to [Forms.Watch], the position of each [Content], and the search of
// [API.FindName]. The package has no goroutines. Its only lock guards that search, and is held while the search reads
// the index. Each request calls [reader.Reader.Enter] when it begins, and Leave when it ends. A Content makes that pair
// of calls once for each block.
package reads
