// Package mutants verifies that tests detect broken rules. It runs each rule's test with that
// one rule disabled (build tag mutants). The test must fail with the rule disabled and pass
// with it enabled.
package mutants
