// Package diskgen notices directories that are not any more what their backends had: that
// were emptied, or put back from an older copy. Such a backend must not vote, as it would
// deny objects whose writes were acknowledged.
//
// Each directory has a birth, drawn when it is made, and a log that only grows. Nodes tell
// each other both. A [Memory] is what a node remembers of the others; a [Judge] decides
// which backends of the node itself vote, by what the others remember.
package diskgen
