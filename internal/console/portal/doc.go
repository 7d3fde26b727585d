// Package portal is the console that a node serves to people who log in. It authenticates each request, and
// passes the request to the session's own [console.View].
//
// # Sessions
//
// A session is a cookie, encrypted with a key that is derived from the cluster key. The cookie says how the person
// has authenticated, but holds no rights. Every node can therefore serve every session, and a login stores
// nothing. Each request passes four checks:
//
//  1. The cookie is authentic, has not expired, and belongs to the request's random path prefix; prefix.go explains why.
//  2. The cluster has no logout record for the session.
//  3. The account directory finds the present rights of the cookie's identity.
//  4. The node's deny list does not name the person.
//
// The records of steps 2 and 3 are cached for a second. While a request is running, its view repeats the checks
// every second, so that live updates and transfers end too.
//
// # Views
//
// A view connects to the cluster twice, with certificates that the node signs in memory with the person's name:
//
//   - The view's own client has no rights, unless the person is an administrator. A page that forgets an authorization
//     check therefore gets no data.
//   - The data session can read and write all ordinary buckets. A page gets that session only from Visit.Authorize,
//     which decides an S3 request with [access.Authorizer]. The session lacks the admin right, so it cannot access the
//     reserved bucket, change the layout, or bypass a retention.
//
// S3 also allows some changes for which the nodes require the admin right, such as lifting a legal hold or enabling
// versioning. The portal authorizes and makes those changes itself, and never gives the node's session to a view. The
// portal also uses the node's session to read accounts and policies, to store logouts, and to manage the person's own
// keys.
//
// # The API
//
// The portal also authenticates the requests under /api/, and passes them to package api. Such a request has a bearer token
// from package apitoken, and its cookies are never read. The tokens are cached for a second, and a running request repeats the
// check every second. Each token connects to the cluster with an administrator's certificate in its own name. The node's
// own session is used only to read the tokens, because a node has more rights than an administrator.
//
// # Goroutines and locks
//
// Each view has a goroutine that connects and closes the view, and another while a repeated check runs. One more
// goroutine stores delayed logouts and removes expired ones. The HTTP server runs one goroutine for each connection.
// Each token's connection has one goroutine. Each running API request also has a goroutine, which rechecks the token.
// All locks are leaves, and none is held during I/O.
package portal
