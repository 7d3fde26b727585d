// Package usage reads what this process uses of the machine, as the system counts
// it: processor time and resident memory. Where the system does not tell, a figure
// is 0.
//
// It owns no state, starts no goroutine and takes no lock.
package usage
