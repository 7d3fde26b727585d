package lint

import (
	"fmt"
	"slices"
	"strings"
)

// layer assigns a height to a folder. A package may import only packages of a lower height. The
// first matching row applies, so an exception must precede its parent folder.
type layer struct {
	folder string
	height int
}

var layers = []layer{
	{"internal/core/backoff", 1},
	{"internal/core/invariant", 1},
	{"internal/core/sorted", 1},
	{"internal/core/mutant", 1},
	{"internal/core/rate", 1},
	{"internal/protocol/wire", 4},
	{"internal/protocol/record", 3},
	{"internal/protocol/fsformat", 3},
	{"internal/protocol/report", 1},
	{"internal/protocol/remedy", 1},
	{"internal/protocol", 2},

	{"internal/base/usage", 3},
	{"internal/base/sharelink", 3},
	{"internal/base/memory", 4},
	{"internal/base/errno", 1},
	{"internal/base/wait", 1},
	{"internal/base/ttlcache", 1},
	{"internal/base", 2},

	{"internal/core/schedule", 4},
	{"internal/core/operation", 6},
	{"internal/core/paxos", 6},
	{"internal/core/coded", 6},
	{"internal/core/disklife", 6},
	{"internal/core/startup", 6},
	{"internal/core/feed", 6},
	{"internal/core/listing", 6},
	{"internal/core/versioning", 7},
	{"internal/core/casrecord", 7},
	{"internal/core/repair", 7},
	{"internal/core/claims", 8},
	{"internal/core/objectlock", 9},
	{"internal/core", 5},

	{"internal/storage/vfs", 7},
	{"internal/storage/segment", 8},
	{"internal/storage/envelope", 8},
	{"internal/storage/damage", 9},
	{"internal/storage/index", 9},
	{"internal/storage/jsonsum", 7},
	{"internal/storage/pace", 7},
	{"internal/storage/space", 8},
	{"internal/storage/indexdir", 8},
	{"internal/storage/datadir", 10},
	{"internal/storage/destroyed", 10},
	{"internal/storage/hints", 10},
	{"internal/storage/plan", 10},
	{"internal/storage/promises", 10},
	{"internal/storage/reader", 10},
	{"internal/storage/summarizer", 10},
	{"internal/storage/atrest", 11},
	{"internal/storage/changelog", 11},
	{"internal/storage/health", 11},
	{"internal/storage/history", 11},
	{"internal/storage/reads", 12},
	{"internal/storage/recovery", 12},
	{"internal/storage/commit", 13},
	{"internal/storage/backfill", 14},
	{"internal/storage/compactor", 14},
	{"internal/storage/store", 15},
	{"internal/storage", 10},

	{"internal/transport/network", 6},
	{"internal/transport/nowait", 6},
	{"internal/transport/auth", 7},
	{"internal/transport/frame", 7},
	{"internal/transport/handshake", 8},
	{"internal/transport/invite", 9},
	{"internal/transport/stream", 9},
	{"internal/transport/mesh", 10},
	{"internal/transport/probe", 11},
	{"internal/transport", 8},

	{"internal/cluster/layout", 12},
	{"internal/cluster/recoverykey", 13},
	{"internal/cluster/serve", 13},
	{"internal/cluster/status", 13},
	{"internal/cluster/peer", 15},
	{"internal/cluster", 14},
	{"internal/migrate/layouts", 13},

	{"internal/node/metrics", 18},
	{"internal/node", 16},
	{"client/lock", 18},
	{"client/otlp", 18},
	{"client/focifs", 19},
	{"client", 16},

	{"internal/remote", 17},

	{"internal/identity/account", 18},
	{"internal/identity", 17},

	{"internal/filesys/diskcache", 16},
	{"internal/filesys/volume", 17},
	{"internal/filesys/calltrace", 17},
	{"internal/filesys/fusecall", 17},
	{"internal/filesys", 18},

	{"internal/s3proto/s3err", 5},
	{"internal/s3proto/md5batch", 3},
	{"internal/s3proto/checksum", 4},
	{"internal/s3/livetrace", 1},
	{"internal/s3proto/ssec", 6},
	{"internal/s3/limit", 8},
	{"internal/s3proto/s3op", 6},
	{"internal/s3proto/sigv4", 7},
	{"internal/s3proto/iam", 8},
	{"internal/s3proto/s3xml", 9},

	{"internal/buckets/bucketlayout", 16},
	{"internal/buckets/restoring", 17},
	{"internal/buckets", 18},

	{"internal/s3", 18},
	{"internal/migrate/versions", 19},
	{"internal/migrate/filesystems", 19},
	{"internal/backup/archive", 12},
	{"internal/backup/repo", 18},
	{"internal/backup/cryptrepo", 18},
	{"internal/backup/held", 18},
	{"internal/backup/s3repo", 18},
	{"internal/backup", 19},
	{"internal/jobs", 20},
	{"internal/operate/doctor", 19},
	{"internal/operate/alerts", 21},
	{"internal/operate/declare", 22},
	{"internal/operate", 17},
	{"internal/console/meshview", 18},
	{"internal/console/txnview", 18},
	{"internal/console/api", 23},
	{"internal/console/portal", 24},
	{"internal/console", 23},

	{"internal/server/credential", 14},
	{"internal/server/hostenv", 14},
	{"internal/server/s3ca", 14},
	{"internal/server/contexts", 16},
	{"internal/server/kubeapi", 20},
	{"internal/server/settings", 20},
	{"internal/server/container", 23},
	{"internal/server", 25},

	{"internal/cli/bench", 20},
	{"internal/cli/localcluster", 21},
	{"internal/cli/mounting", 20},
	{"internal/cli/timearg", 20},
	{"internal/cli/transfer", 20},
	{"internal/cli/command", 21},
	{"internal/cli/extract", 21},
	{"internal/cli/change", 23},
	{"internal/cli/bucketcmd", 24},
	{"internal/cli", 26},
	{"cmd", 27},
	{"examples", 27},

	{"internal/testing/memnet", 26},
	{"internal/testing/bubble", 27},
	{"internal/testing", 28},
	{"test", 29},
}

// sideways lists the imports that are allowed between packages of the same height, each with its reason.
var sideways = map[string]string{
	"internal/base/keyring -> internal/base/files":               "people edit the master key file",
	"internal/core/quorum -> internal/core/object":               "an object's history decides a void",
	"internal/core/quorum -> internal/core/erasure":              "a plan includes the bucket's erasure coding",
	"internal/core/operation -> internal/core/path":              "the outcome of a request is a latency sample",
	"internal/core/operation -> internal/core/coded":             "the stories of an operation include a chunk that a node spreads",
	"internal/core/digest -> internal/core/ring":                 "two backends compare the ranges that both own",
	"internal/core/rangetransfer -> internal/core/ring":          "a transfer moves token ranges between members of the ring",
	"internal/core/regroup -> internal/core/*":                   "each stage of a change of groups is a range transfer",
	"internal/core/path -> internal/core/route":                  "a path begins at a parsed address",
	"internal/core/link -> internal/core/*":                      "a link dials the parsed addresses that package path picks",
	"internal/buckets/bucketlayout -> client":                    "administrative calls use a client's connections",
	"internal/node -> internal/node/*":                           "a node wires its background services",
	"internal/remote/sealing -> internal/remote/table":           "the gateway keys are a record",
	"internal/remote/destination -> internal/remote/table":       "destinations are records",
	"internal/identity/openid -> internal/remote/table":          "providers are records",
	"internal/identity/apitoken -> internal/remote/table":        "the tokens are a record",
	"internal/remote/destination -> internal/remote/sealing":     "a destination's secret is sealed like a user's",
	"internal/identity/openid -> internal/remote/sealing":        "a provider's secrets are sealed like a user's",
	"internal/remote/job -> internal/remote/*":                   "a job names its destination",
	"internal/remote/backupplan -> internal/remote/job":          "a backup schedule is a job",
	"internal/remote/s3store -> internal/remote/destination":     "a destination has the store's address and secret",
	"internal/jobs/mirror -> internal/jobs/*":                    "a mirror is a job, and copies versions as an import does",
	"internal/jobs/expiry -> internal/jobs/runner":               "a lifecycle run is a round of a job",
	"internal/jobs/notify -> internal/jobs/runner":               "a notification rule is a job",
	"internal/jobs/backups -> internal/jobs/runner":              "a backup schedule is a job",
	"internal/jobs/importer -> internal/jobs/*":                  "an import shares code with mirrors",
	"internal/s3 -> internal/s3/*":                               "the gateway uses its parts",
	"internal/buckets/bucketadmin -> internal/buckets/*":         "uploads and lifecycle rules are stored as the gateway's records",
	"internal/buckets/oldversions -> internal/buckets/*":         "earlier releases stored versions as records",
	"internal/buckets/catalog -> internal/buckets/*":             "the catalog reads the versions that earlier releases stored",
	"internal/buckets/upload -> internal/buckets/objmeta":        "an object names the upload that it was made of",
	"internal/buckets/lifecycle -> internal/buckets/*":           "rules expire objects, versions and uploads",
	"internal/s3 -> internal/filesys/fsexport":                   "the gateway owns the pool of open exports",
	"internal/buckets/catalog -> internal/filesys/fsexport":      "the objects of an export are files",
	"internal/s3/lookup -> internal/filesys/fsexport":            "the objects of an export are files",
	"internal/s3/objects -> internal/filesys/fsexport":           "the objects of an export are files",
	"internal/backup/cryptrepo -> internal/backup/repo":          "an encrypted store wraps the store of a repository",
	"internal/backup/s3repo -> internal/backup/repo":             "an S3 bucket is the store of a repository",
	"internal/backup -> client/focifs":                           "a file system in a backup is read like any other",
	"internal/filesys/fscheck -> internal/filesys/fscopy":        "a check reads a copy of the metadata",
	"internal/filesys/fsadmin -> internal/filesys/fscopy":        "the status is read with the same parallel reads",
	"internal/filesys/fsclone -> internal/filesys/fscopy":        "a clone stores a copy of the metadata",
	"internal/filesys/fsreplica -> internal/filesys/*":           "a mirrored file system is a series of copied snapshots",
	"internal/backup/held -> internal/identity/account":          "a restore holds users",
	"internal/backup/held -> internal/buckets/*":                 "a restore holds policies and lifecycle rules",
	"internal/backup/held -> internal/filesys/fsadmin":           "a restore holds the schedules of snapshots",
	"internal/cli -> internal/cli/*":                             "the root command lists the commands of each section",
	"internal/testing/testcluster -> internal/testing/testports": "test nodes listen on reserved ports",
	"internal/testing/testserver -> internal/testing/*":          "test servers run in a bubble, on the disks of a test cluster",
	"internal/testing/clitest -> internal/testing/*":             "command tests run in parallel, and wait for a test cluster",
	"internal/testing/sim -> internal/testing/*":                 "the simulator uses its parts and the checkers",
	"internal/testing/sim/simmesh -> internal/testing/*":         "the simulated mesh runs on the simulation engine",
	"internal/testing/fssim -> internal/testing/*":               "the file system simulator uses the engine and the model",
	"test/fs -> test/process":                                    "system tests share process helpers",
	"test/stores -> test/*":                                      "system tests share process helpers",
	"test/mount -> test/process":                                 "system tests share process helpers",
	"test/e2e -> test/*":                                         "system tests share process helpers and workloads",
	"test/erasure -> test/*":                                     "system tests share process helpers and workloads",
	"test/soak -> test/*":                                        "system tests share process helpers and workloads",
	"test/lab -> test/process":                                   "system tests share process helpers",
	"test/lab/upgrade -> test/*":                                 "system tests share process helpers and the lab",
	"test/speed -> test/process":                                 "system tests share process helpers",
	"test/deploy -> test/process":                                "system tests share process helpers",
	"test/hostile -> test/process":                               "system tests share process helpers",
}

// gatewayLayers orders the packages of internal/s3 that serve requests, lowest first. They have the same
// height, and each may import the packages of earlier rows.
var gatewayLayers = [][]string{
	{"request"},
	{"access", "sse", "throttle", "traffic"},
	{"lookup", "accesslog"},
	{"objlock", "delivery"},
	{"objwrite"},
	{"objects", "multipart", "buckets", "sts"},
	{"website"},
}

// gatewayLayer returns the row of a package in gatewayLayers, or -1.
func gatewayLayer(rel string) int {
	return slices.IndexFunc(gatewayLayers, func(row []string) bool { return slices.Contains(row, strings.TrimPrefix(rel, "internal/s3/")) })
}

// Layers checks that packages import only from lower layers.
func Layers(m *Module) []Finding {
	var out []Finding
	for _, p := range m.Packages {
		h, ok := height(p.Rel)
		if !ok {
			out = append(out, Finding{File: p.Rel, Msg: "this folder is not in the layer table; add it to layers in internal/testing/lint"})
			continue
		}
		for _, imp := range p.Imports {
			if !m.own(imp) {
				continue
			}
			to := m.rel(imp)
			th, _ := height(to)
			if th < h || th == h && allowedSideways(p.Rel, to) {
				continue
			}
			out = append(out, Finding{File: p.Rel, Msg: fmt.Sprintf("imports %s, which is not below it in the layer table of internal/testing/lint; a package may import only lower layers", to)})
		}
	}
	return out
}

func height(rel string) (int, bool) {
	if rel == "." {
		return 0, true
	}
	for _, l := range layers {
		if within(rel, l.folder) {
			return l.height, true
		}
	}
	return 0, false
}

// within reports whether the folder rel is root or is inside root.
func within(rel, root string) bool {
	return rel == root || strings.HasPrefix(rel, root+"/")
}

func allowedSideways(from, to string) bool {
	if row := gatewayLayer(to); row >= 0 && row < gatewayLayer(from) {
		return true
	}
	if within(from, "internal/s3") && (within(to, "internal/buckets") || within(to, "internal/identity")) {
		return true
	}
	for rule := range sideways {
		f, t, _ := strings.Cut(rule, " -> ")
		root, tree := strings.CutSuffix(t, "/*")
		if from == f && (to == t || tree && within(to, root)) {
			return true
		}
	}
	return false
}
