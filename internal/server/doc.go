// Package server assembles a whole server: the node, the S3 gateway, the console with its API, the jobs, the alerts and
// the metrics. The commands foci serve, foci container, foci pod and foci survive run it, and so do the tests.
//
// A start has these steps:
//
//  1. Read the settings. With a list of disks, in a container or in a pod, package container prepares the node's
//     directory as package startup decides.
//  2. Open the audit log, and start the node. Package startup decides its identity, with or without step 1.
//  3. Open the metrics and the console, so that an operator can see why the next step waits.
//  4. Wait until a prepared node is in the layout, and until its declared users and buckets exist.
//  5. Start the background tasks, store the choice of HTTPS and the authority for S3 in the layout, and open the gateway.
//
// The package prints nothing except the log, and leaves the process-wide concerns to its caller: signals, the memory
// limit and systemd.
//
// # Goroutines
//
// Each background task has a goroutine. A listener with several addresses has one goroutine for each address.
// [Server.Close] waits for them. Two more goroutines reload the settings and check whether a restart would succeed.
// Close does not wait for those two, because they read the operator's files, which can block.
//
// # Locks
//
// consoleCertificate.mu, issuer.mu and throttleCounts.mu are never held with another lock.
package server
