// Package bucketlayout reads and changes the settings of buckets that the layout stores: redundancy, history limits,
// the defaults for new buckets, quotas of prefixes, and the master keys that buckets use.
//
// Each function takes a client or a session, and uses its connections, its credential and its [peer.Options]. The nodes
// check the client's rights in each request. The JSON form of the results is the output of foci --json and of the HTTP
// API, so a release may add fields, but never removes or renames a field.
//
// The package has no state. Calls that query several nodes start goroutines, which end with the call. It holds no lock
// while it takes another lock or runs a caller's function.
package bucketlayout
