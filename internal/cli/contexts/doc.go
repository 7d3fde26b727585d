// Package contexts keeps the clusters that a user's commands know: how each is reached, and
// with which credential. One of them is selected: commands use it unless they are told
// otherwise. They are a file in the user's configuration directory, which other users
// neither read nor write.
//
// A command also keeps the addresses of the members that it has met, so that the next one
// finds the cluster while the nodes that the user has named are down.
package contexts
