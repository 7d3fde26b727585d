package lint

import "fmt"

// folderOrder lists the top-level folders from the bottom up. A package may import another folder only
// if that folder is in an earlier row. Folders in one row do not import each other.
var folderOrder = [][]string{
	{"."},
	{"internal/protocol"},
	{"internal/core"},
	{"internal/base"},
	{"internal/storage", "internal/transport", "internal/s3proto"},
	{"internal/cluster"},
	{"internal/migrate/layouts"},
	{"client", "internal/node"},
	{"internal/remote"},
	{"internal/identity"},
	{"internal/filesys"},
	{"internal/buckets"},
	{"internal/s3"},
	// Two subfolders count as folders of their own, and their parents cannot import them. Package focifs
	// is the public API of internal/filesys, and package metrics serves both nodes and mounts.
	{"internal/migrate", "client/focifs"},
	{"internal/backup", "internal/node/metrics"},
	{"internal/migrate/filesystems"},
	{"internal/jobs"},
	{"internal/operate"},
	{"internal/console"},
	{"internal/server"},
	{"internal/cli"},
	{"cmd", "examples"},
	{"internal/testing"},
	{"test"},
}

// consoleStarter is the only package of internal/cli that may import the console, which foci console starts. It may
// not import the console's subpackages.
const consoleStarter = "internal/cli/clustercmd"

// FolderOrder checks that imports between top-level folders run only downward. [Layers] orders single
// packages, so by itself it would let two folders import each other's packages.
func FolderOrder(m *Module) []Finding {
	var out []Finding
	for _, p := range m.Packages {
		from, fromRow := folderOf(p.Rel)
		if from == "" {
			out = append(out, Finding{File: p.Rel, Msg: "this folder has no place in the folder order; add it to folderOrder in internal/testing/lint"})
			continue
		}
		for _, imp := range p.Imports {
			if !m.own(imp) {
				continue
			}
			to, toRow := folderOf(m.rel(imp))
			if from == "internal/cli" && to == "internal/console" && (p.Rel != consoleStarter || m.rel(imp) != to) {
				out = append(out, Finding{File: p.Rel, Msg: fmt.Sprintf("imports %s, but commands may only start the console; move the shared code to internal/operate", m.rel(imp))})
			}
			if to != from && toRow >= fromRow {
				out = append(out, Finding{File: p.Rel, Msg: fmt.Sprintf("imports %s, but folder %s is not below folder %s; move the shared code to a folder that both may import", m.rel(imp), to, from)})
			}
		}
	}
	return out
}

// folderOf returns the innermost folder of folderOrder that contains rel, and that folder's row. The
// folder is empty if there is none.
func folderOf(rel string) (folder string, row int) {
	for i, folders := range folderOrder {
		for _, f := range folders {
			if within(rel, f) && len(f) > len(folder) {
				folder, row = f, i
			}
		}
	}
	return folder, row
}
