// Package idle measures the CPU time that an idle cluster uses in simulated time. Every simulated test pays that cost, and
// so does every real server. To find the cause of a rise, run
//
//	go test ./test/idle -bench . -benchtime 1x -cpuprofile cpu.out
package idle
