// Package renewal renews the certificate of a process before it expires, and
// signs renewals for other processes.
//
// A [Renewal] decides when to renew; package auth owns the certificates. The
// Renewal asks connected nodes in turn until one signs.
//
// The caller runs [Renewal.Run] on one goroutine, and [Renewal.Serve] starts a short-lived goroutine for each
// credential of a former cluster key. There is no mutex. A channel acts as a lock,
// so that Run and [Renewal.Settle] never renew at the same time.
package renewal
