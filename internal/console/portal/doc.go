// Package portal is the console that a node serves to people who log in. It authenticates each request, and
// passes the request to the session's own [console.View].
//
// # Sessions
//
// A session is a cookie, encrypted with a key that is derived from the cluster key. The cookie says how the person
// has authenticated, but holds no rights. Every node can therefore serve every session, and a login stores
// nothing. Each request passes four checks:
//
//  1. The cookie is authentic and has not expired.
//  2. The cluster has no logout record for the session.
//  3. The account directory finds the present rights of the cookie's identity.
//  4. The node's deny list does not name the person.
//
// The records of steps 2 and 3 are cached for a second. While a request is running, its view repeats the checks
// every second, so that live updates and transfers end too.
//
// # Views
//
// A view has its own client, whose certificate the node signs in memory with the person's name and rights. The
// storage nodes enforce these rights, and no cache is shared between sessions. The portal uses the node's own rights
// only to read accounts and bucket policies, to store logouts, and to manage the person's own keys.
//
// # Goroutines and locks
//
// Each view has a goroutine that connects and closes the view, and another while a repeated check runs. One more
// goroutine stores delayed logouts and removes expired ones. The HTTP server runs one goroutine for each connection.
// All locks are leaves, and none is held during I/O.
package portal
