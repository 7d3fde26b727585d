// Package server tests whole servers in simulated time, with the default settings and the real durations. The tests use
// the servers as users do: through S3, the console and the commands.
//
// Each simulated day costs CPU time, so the stories that wait for days share one server and one timeline.
package server
