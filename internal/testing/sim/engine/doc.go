// Package engine is a discrete-event simulation: a virtual clock, one random
// source, and a network that loses, delays, duplicates and reorders messages.
// Each path of the network can be cut separately, per direction and route table.
//
// The seed decides everything that happens, so a failing run can be repeated.
// There are no goroutines and no locks: events run one at a time.
package engine
