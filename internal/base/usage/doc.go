// Package usage reads this process's CPU time, resident memory and open file
// count from the operating system. A value that the system does not provide is
// 0.
//
// The package has no state, goroutines or locks.
package usage
