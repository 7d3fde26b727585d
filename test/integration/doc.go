// Package integration tests small packages through their exported APIs, on clusters in the test process. Each file is
// named after the package that it tests. The tests share this package because each test binary that contains a node
// takes seconds to link. Tests that need unexported names stay in their own packages.
package integration
