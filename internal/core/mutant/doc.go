// Package mutant switches off single rules of the state machines in internal/core, to
// show that a test fails without the rule. A mutant is the code with one rule switched off.
//
// Mutants exist only in binaries that are built with the tag "mutants". In any other
// binary, [On] is the constant false, and the compiler drops the code that it guards.
//
// To add a mutant:
//
//  1. Name it in this package, and guard the rule with [On]. Use guards only in pure code, such as internal/core.
//  2. Add a row to test/mutants, which runs one test with and without the rule. If the
//     simulator catches the mutant instead, add it to the tables in internal/testing/sim, or in
//     internal/testing/fssim for a rule of the file system.
package mutant

// Name identifies a rule that can be switched off.
type Name string
