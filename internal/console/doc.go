// Package console is the web interface that foci console and foci up serve. It is an ordinary client of the cluster,
// and has exactly the rights of its credential, or of the person who has logged in.
//
// # Parts
//
// A [Server] owns only the listener and the HTTP server. The rest of the console is in the type site, which
// wiring.go assembles from these parts:
//
//   - viewer describes the credential or the person, and decides what the console hides.
//   - guard owns the link's token, the session cookie, the CSRF token and the path prefix. It checks each
//     request's host, origin and session.
//   - router owns the routes and the table of live fragments. It applies the time limits, the size limits
//     and the CSRF check, and renders the error that a handler returns.
//   - navigation owns the list of sections.
//   - templateSet owns the parsed templates.
//   - renderer sends pages, errors, confirmations and redirects. It owns the notices that wait for the next page.
//   - monitor owns the cached status of the cluster, the history for the charts, and all polling goroutines.
//   - policy authorizes each access to objects and buckets, and returns the session for that access. It has no state.
//   - [Meter] applies the rate limits to each transfer of content, and buffers the undelivered access log lines.
//   - liveHandlers serves the streams of live updates, and counts the open streams.
//
// # Pages
//
// Each handler is a method of a struct whose fields are its dependencies and its own state. A source is a
// cached value that the monitor polls.
//
//	section       handlers                 state
//	Buckets       bucketListHandlers       none
//	              newBucketHandlers        none
//	              bucketSettingsHandlers   none
//	              lifecycleHandlers        none
//	              permissionHandlers       none
//	              folderHandlers           none
//	              folderVersionHandlers    none
//	              objectHandlers           none
//	              objectChangeHandlers     none
//	              contentHandlers          none
//	              uploadHandlers           none
//	File systems  fileSystemHandlers       the source of the file systems, and its sessions
//	              newFileSystemHandlers    none
//	Jobs          jobHandlers              the source of the jobs
//	              jobSetupHandlers         none
//	              destinationHandlers      none
//	Users         userHandlers             new secret keys, until a page has shown them
//	              identityPolicyHandlers   none
//	              roleHandlers             none
//	              providerHandlers         none
//	              explainHandlers          none
//	Access keys   keyHandlers              none
//	Overview      overviewHandlers         the source of the free space
//	Nodes         nodeHandlers             the source of the comparisons
//	              layoutHandlers           none
//	Mesh          meshHandlers             the source of the graph
//	Transactions  transactionHandlers      the source of the summary
//
// The console renders all HTML and SVG with html/template. To add a page:
//
//  1. Write <page>.go with a struct of handlers, and with a route method that registers the handlers and
//     live fragments. If the page needs its own entry in the navigation, declare a section too.
//  2. Write templates/<page>.html and, optionally, static/<section>.css and static/<section>.js. A new section
//     also needs an icon in static/icons.svg.
//  3. Add one line to addPages in wiring.go, which supplies the dependencies.
//
// Handlers and templates use paths that start at the root, such as /mesh. The browser sees these paths
// below a random prefix; guard.go explains why.
//
// # People
//
// Package portal lets people log in at a node. It gives each session a [View], which differs from the console of a
// credential in three ways. A view allows the person the same operations as S3 does. It shows the pages about the
// cluster only to administrators. It keeps no state that the next request needs, because another node may serve that
// request.
//
// The client of a view has no rights, unless the person is an administrator. Get a session for objects from policy.grant,
// and manage buckets through [Buckets].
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
