package runner

// Grace decides what a test may expect of a takeover.
const Grace = grace
