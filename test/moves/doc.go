// Package moves measures how range transfers and repairs affect regular work, and how much
// they read, send and hold in memory. Each figure is a ratio within one run, because machines
// differ. The tests take minutes and are opt-in: FOCI_MOVES=1 runs them at full size, and
// FOCI_MOVES=0.1 at a tenth.
package moves
