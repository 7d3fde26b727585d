// Package openid stores the OpenID Connect providers of a cluster, verifies their tokens, and runs the
// authorization code flow. The library go-oidc verifies every token.
//
// A [Verifier] contacts only the addresses that an administrator has registered for a provider. It caches each
// provider's keys, and keeps using them while the provider is down.
//
// A Verifier starts one goroutine for each running download of keys. Its mutexes are never held with another
// lock or during I/O.
package openid
