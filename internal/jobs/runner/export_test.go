package runner

// Grace is how long after a takeover the former runner's requests may still arrive.
const Grace = grace
