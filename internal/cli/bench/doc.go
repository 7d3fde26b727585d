// Package bench generates load and compares the results with the limits of the machine, measured
// in the same run. [Objects] puts, gets and appends objects on a cluster, and [All] does so for
// several sizes. [Mesh] loads the links between two meshes in this process. A [Probe] measures
// plain files and TCP connections. The package prints nothing.
//
// Every function returns when its goroutines have ended. Goroutines of a load
// share an atomic counter and nothing else; echoClient.mu and meshPair.mu are
// never held together with another lock.
package bench
