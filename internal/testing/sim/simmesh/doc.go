// Package simmesh replaces package transport/mesh in the simulator. Processes dial each other
// over a simulated network, and the production state machine of core/link manages their
// channels. Connections can be reset or go silent at every step of a handshake or message.
// Processes crash or shut down, and restart with a new incarnation.
//
// The package checks the guarantees of links during a run. Every request ends exactly once,
// with its own response or a descriptive error, and is resent only if that is allowed. No slot
// has two channels. A silent peer is suspected in time, and every member is up after the last
// fault. [Mesh.Err] holds the first violation. [Mesh.Probe] sends numbered requests of every
// class to cover cases that the cluster's own requests miss.
//
// The package has no goroutines and no locks.
package simmesh
