// Package console is the web interface that foci console and foci up serve. It is an ordinary client
// of the cluster, and has exactly the rights of its credential.
//
// # Pages
//
// The server renders all HTML and SVG with html/template. A page consists of <page>.go,
// templates/<page>.html and, optionally, static/<page>.css and static/<page>.js. Its route method
// registers the page's handlers and live fragments. A handler returns an error, and the server
// renders that error.
//
// Handlers and templates use paths that start at the root, such as /mesh. The browser sees these paths
// below a random prefix; guard.go explains why.
//
// # People
//
// Package portal lets people log in at a node. It gives each session a [View]: the same console, with a client
// that has the person's rights. A view differs in three ways. It checks bucket policies (policy.go), it shows the
// cluster only to administrators, and it keeps nothing that another node would need for the next request.
//
// # Live updates
//
// The monitor polls the cluster, and keeps the latest reading of each source. Live fragments read
// only these readings, so the load on the cluster does not depend on the number of open tabs. Each
// visible tab holds one stream of server-sent events, which carries the fragments that have changed.
//
// # Goroutines and locks
//
// The monitor runs one goroutine for each source, and at most a few rounds of node requests. Close
// waits for them. The HTTP server runs one goroutine for each connection. No lock is held while
// a request to the cluster runs. The lock of nodeWatch is taken before the locks of its source; all other
// locks are leaves.
package console
