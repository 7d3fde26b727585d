// Package e2e runs the real binary: clusters of real processes, killed with
// SIGKILL, and sessions of the command line written down as scripts in
// testdata. With FOCI_E2E=full the tests take the sizes of the nightly run.
//
// Scripts are named after their subject: context, mistakes, cp, trees, usage and
// golden for a person at the terminal, up, events, refuse, scrub, repair, compact,
// backup and operate_… for an operator. Beside them internal/cli has the operator's
// drill, test/deploy the packages, and test/lab/upgrade the rolling upgrade.
package e2e
