package lint

import (
	"fmt"
	"go/ast"
	"path"
	"slices"
	"strings"
)

// realTime lists the files and folders that may start a test cluster in real time, each with its reason.
var realTime = []string{
	"client/apart_test.go",                             // benchmarks, signals, and a child process that counts allocations
	"internal/cli/clustercmd/backups_schedule_test.go", // a real MinIO
	"internal/console/objects_bench_test.go",           // the cluster of the benchmarks
	"internal/filesys/bucketfs",                        // FUSE mounts
	"internal/filesys/fusefs",                          // FUSE mounts
	"internal/jobs/mirror/minio_test.go",               // a real MinIO
	"internal/s3/bench_test.go",                        // the cluster of the benchmarks
	"test/backup",                                      // real processes, and a real MinIO
	"test/scale",                                       // measures times
}

// SimulatedTime checks that test clusters run in simulated time, where the load of the machine cannot make a test fail.
// Benchmarks and examples need real time, and so do the files in realTime.
func SimulatedTime(m *Module) []Finding {
	var out []Finding
	for s := range m.sources() {
		name := importName(s.AST, m.Path+"/internal/testing/testcluster")
		isListed := slices.ContainsFunc(realTime, func(allowed string) bool { return within(s.Rel, allowed) })
		if name == "" || isListed || path.Base(s.Rel) == "example_test.go" {
			continue
		}
		ast.Inspect(s.AST, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				return !strings.HasPrefix(n.Name.Name, "Benchmark")
			case *ast.SelectorExpr:
				if x, ok := n.X.(*ast.Ident); ok && x.Name == name && (n.Sel.Name == "New" || n.Sel.Name == "StartInRealTime") {
					out = append(out, Finding{s.Rel, m.line(n), fmt.Sprintf("%s.%s runs in real time: call %[1]s.Start in bubble.Test", name, n.Sel.Name)})
				}
			}
			return true
		})
	}
	return out
}
