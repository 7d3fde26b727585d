package process

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// Coded reports whether FOCI_CODED is set. The suites that call [NewCodableCluster] then run on buckets with erasure coding.
func Coded() bool { return os.Getenv("FOCI_CODED") != "" }

// IsWide reports whether FOCI_CODED is "wide", which selects a wide code.
func IsWide() bool { return os.Getenv("FOCI_CODED") == "wide" }

// Code returns the code that FOCI_CODED selects, and its groups. In a cluster of three nodes, each node holds as many
// groups as the code has parity shards.
func Code() (code, groups string) {
	if IsWide() {
		return "6+3", "1,2,3,4,5,6,7,8,9"
	}
	return "4+2", "1,2,3,4,5,6"
}

// NewCodableCluster is like [NewCluster]. If [Coded] reports true, the nodes share the groups of [Code], so a cluster
// of three nodes still survives the loss of one node. Call [Cluster.ApplyCode] once the nodes run.
func NewCodableCluster(binary, dir string, port, nodes int, settings string) (*Cluster, error) {
	if !Coded() {
		return NewCluster(binary, dir, port, nodes, settings)
	}
	_, groups := Code()
	return newCluster(binary, dir, port, nodes, strings.Count(groups, ",")+1, settings)
}

// ApplyCode makes [Code] the code of new buckets and file systems, if [Coded] reports true. It uses the credential in
// FOCI_CREDENTIAL, if there is one.
func (c *Cluster) ApplyCode(binary string) error {
	if !Coded() {
		return nil
	}
	code, groups := Code()
	return c.run(binary, "layout", "erasure", code, "--groups", groups, "--yes")
}

// run runs a command as a client of the cluster.
func (c *Cluster) run(binary string, args ...string) error {
	cmd := exec.Command(binary, args...)
	cmd.Env = append(os.Environ(), "FOCI_CONTEXT=", "FOCI_REMOTE="+strings.Join(c.Remotes(), ","))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return nil
}
