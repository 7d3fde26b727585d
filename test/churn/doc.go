// Package churn generates load for cluster tests. It puts, overwrites, appends to, removes and
// reads objects at random, and tracks each object's expected content and the number of live
// log bytes.
//
// Each worker is a goroutine with its own keys, so it knows what was written last. A change
// with an unknown outcome may take effect at any time until a later put or remove succeeds.
// Until then, a read may return the content from before or after that change.
package churn
