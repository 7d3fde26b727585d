// Package contexts stores the clusters that a user has configured, each with its addresses and
// credential. Commands use the selected context unless they are given another. The contexts are
// kept in a private file in the user's configuration directory.
//
// Commands also record the addresses of members that they discover, so that later commands can
// reach the cluster while the configured nodes are down.
package contexts
