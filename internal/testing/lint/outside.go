package lint

import (
	"fmt"
	"go/ast"
	"path"
	"strings"
)

// opener describes a standard package that accesses files or sockets, and where it may be
// used.
type opener struct {
	path       string
	what       string
	opens      func(name string) bool
	home       string   // the folder that owns this access
	exceptions []string // exceptions: folders, files or patterns, each with a reason
}

var openers = []opener{
	{
		path: "os", what: "files", home: "internal/storage/vfs", opens: fileFunction,
		exceptions: []string{
			"internal/base/files",         // keys and certificates, for programs without a store
			"internal/base/audit",         // the audit log; clients link this package, and must not link vfs and Pebble
			"internal/cli/man.go",         // writes the manual pages
			"internal/cli/command",        // opens the input of a command
			"internal/cli/*cmd/*.go",      // the user's own files: put, get, cp, configuration
			"internal/server/credential",  // the user's own files: init, credential, up
			"internal/server/contexts",    // the user's own files: contexts
			"internal/cli/localcluster",   // creates the cluster directory for foci up
			"internal/server/container",   // prepares the volume of a container
			"internal/cli/transfer",       // reads and writes the user's files for foci cp
			"internal/cli/extract",        // writes the user's files for foci backups extract
			"internal/cli/mounting",       // checks the mount point and /dev/fuse, and reads the mount table
			"internal/storage/hardware",   // reads the block devices in /sys
			"internal/filesys/fusefs",     // sets the read-ahead in /sys
			"internal/filesys/fusecall",   // reads the status of calling threads in /proc
			"internal/filesys/diskcache",  // owns the directory of a mount's disk cache, which holds no durable data
			"examples",                    // the user's own files
			"test",                        // drives whole processes
			"internal/testing/lint",       // reads the source tree
			"internal/testing/clitest",    // writes the files that commands under test read
			"internal/testing/testserver", // creates the directories of disks, and reads keys
			"internal/testing/story",      // reads and updates golden files
		},
	},
	{
		path: "net", what: "sockets", home: "internal/transport/network", opens: socketFunction,
		exceptions: []string{
			"internal/transport/interfaces",      // binds a port to learn whether an address is local
			"internal/testing/conntest",          // connection pairs for tests
			"internal/transport/dns",             // DNS
			"internal/transport/beacon",          // multicast
			"internal/cli/bench/mesh_net.go",     // a bare TCP connection, and one that is reset under load
			"internal/cli/localcluster/ports.go", // checks for busy ports before foci up starts nodes
			"internal/cli/mounting",              // the local socket on which foci umount waits for a mount
			"internal/jobs/notify",               // dials NATS servers
			"internal/testing/testports",         // holds ports for tests
			"examples",                           // the examples run their own servers
			"test",                               // finds free ports, and runs proxies that delay or cut connections
		},
	},
	{
		path: "net/http", what: "sockets", home: "internal/node/metrics", opens: httpFunction,
		exceptions: []string{
			"examples",                     // the examples run their own servers
			"test",                         // scrapes metrics
			"internal/s3",                  // accepts S3 clients' connections and never dials
			"internal/console/server.go",   // accepts browsers' connections and never dials
			"internal/console/portal",      // accepts browsers' connections and never dials
			"internal/remote/s3store",      // calls other S3 stores
			"internal/identity/openid",     // calls OpenID providers
			"internal/jobs/notify",         // calls webhooks
			"internal/testing/bubble",      // servers and clients of tests
			"internal/testing/testserver",  // clients that trust a test cluster
			"internal/testing/s3fault",     // a proxy that injects faults in tests
			"internal/transport/httpconns", // runs servers that other packages create
			"client/otlp",                  // sends traces to a collector
			"internal/server/kubeapi",      // calls the Kubernetes API
			"internal/cli/bench/s3.go",     // the benchmark's S3 client
		},
	},
}

func fileFunction(name string) bool {
	if strings.HasSuffix(name, "Error") { // a type, such as os.LinkError
		return false
	}
	for _, p := range []string{
		"Open", "Create", "ReadFile", "WriteFile", "ReadDir", "Mkdir", "Remove", "Rename",
		"Link", "Symlink", "Truncate", "Chmod", "Chtimes", "Chown", "Stat", "Lstat", "DirFS", "CopyFS",
	} {
		if strings.HasPrefix(name, p) {
			return true
		}
	}
	return false
}

func socketFunction(name string) bool {
	if name == "Listener" { // an interface
		return false
	}
	return strings.HasPrefix(name, "Dial") || strings.HasPrefix(name, "Listen") || strings.HasPrefix(name, "Lookup") ||
		name == "FileConn" || name == "FileListener" || name == "Resolver" || name == "DefaultResolver"
}

func httpFunction(name string) bool {
	switch name {
	case "Get", "Head", "Post", "PostForm", "Client", "DefaultClient", "Server", "ListenAndServe", "ListenAndServeTLS", "Serve", "ServeTLS", "Transport":
		return true
	}
	return false
}

// Outside checks that files and sockets are each opened through one package, so that tests can
// inject faults there.
func Outside(m *Module) []Finding {
	var out []Finding
	for s := range m.sources() {
		if s.Test {
			continue
		}
		for _, o := range openers {
			if !o.mayUse(s.Rel) {
				out = append(out, o.uses(m, s)...)
			}
		}
	}
	return out
}

func (o *opener) mayUse(file string) bool {
	if within(file, o.home) {
		return true
	}
	for _, e := range o.exceptions {
		if matched, _ := path.Match(e, file); matched || within(file, e) {
			return true
		}
	}
	return false
}

func (o *opener) uses(m *Module, s *Source) []Finding {
	name := importName(s.AST, o.path)
	if name == "" {
		return nil
	}
	var out []Finding
	ast.Inspect(s.AST, func(n ast.Node) bool {
		sel, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		if x, ok := sel.X.(*ast.Ident); ok && x.Name == name && o.opens(sel.Sel.Name) {
			out = append(out, Finding{s.Rel, m.line(n), fmt.Sprintf("%s.%s: only %s opens %s", name, sel.Sel.Name, o.home, o.what)})
		}
		return true
	})
	return out
}
