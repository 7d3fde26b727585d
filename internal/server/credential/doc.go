// Package credential creates credential files: the cluster key, certificates and client
// credentials of a new cluster. Package auth defines keys and certificates.
//
// Files are written atomically. The package has no goroutines and no locks.
package credential
