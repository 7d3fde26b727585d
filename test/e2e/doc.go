// Package e2e tests the real binary. It runs clusters of real processes, which it kills with
// SIGKILL, and command-line scripts from testdata. With FOCI_FULL=1, the tests use the sizes
// of the nightly run.
//
// Tests that depend on a time limit or measure memory run first, one at a time. The scripts run beside each other,
// and all other tests run afterwards, in parallel.
//
// Scripts are named after their subject. The scripts context, mistakes, cp, trees, usage and
// golden cover interactive use. The scripts up, events, refuse, scrub, backup
// and operate_… cover operations. Related tests are the operator's drill in internal/cli,
// packaging in test/deploy, and upgrades in test/lab/upgrade.
package e2e
