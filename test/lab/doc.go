// Package lab runs real foci processes on networks of its own and breaks those
// networks: links go down, packets are lost or pass one way only, a firewall
// forgets its connections.
//
//	l := lab.New(t)
//	c := l.Cluster("a", "b", "c")
//	cut := l.Cut(c.Host("a"), c.Host("b"))
//	…
//	cut.Heal()
//
// The test binary re-executes itself as the first process of new network, mount and PID
// namespaces, and each host is a network namespace inside them. The namespaces disappear
// however the test process ends, so no cleanup is needed and concurrent runs are isolated.
//
// The lab needs root or user namespaces, and the programs ip and nft. Without them, the
// tests skip with a reason. The environment variable FOCI_LAB selects the mode:
//
//	(empty)  run short scenarios if system tests are on and namespaces are available
//	off      skip all scenarios
//	ci       run short scenarios, and fail if the lab is unavailable
//	full     run full-length scenarios, and fail if the lab is unavailable
//
// Only the mode full checks times and rates. It needs an idle machine.
package lab
