package lint

import (
	"bufio"
	"bytes"
	"fmt"
	"go/ast"
	"strings"
)

// The maximum lengths of a file and of a function, including comments.
const (
	MaxFileLines     = 450
	MaxFunctionLines = 60
)

// LongFunctions is the file that lists the functions that exceed the limit. Each line has the form
// "path Function lines". The list may only shrink.
const LongFunctions = "internal/testing/lint/long_functions.txt"

// FileLength reports Go files that are longer than [MaxFileLines].
func FileLength(m *Module) []Finding {
	var out []Finding
	for s := range m.sources() {
		if s.Lines > MaxFileLines && !ast.IsGenerated(s.AST) {
			out = append(out, Finding{File: s.Rel, Msg: fmt.Sprintf("%d lines, limit %d: split the file by topic", s.Lines, MaxFileLines)})
		}
	}
	return out
}

// FunctionLength reports functions longer than [MaxFunctionLines], except those listed in
// [LongFunctions]. It also reports outdated entries in that list.
func FunctionLength(m *Module) []Finding {
	allowed, out := longFunctions(m)
	for s := range m.sources() {
		if ast.IsGenerated(s.AST) {
			continue
		}
		for _, d := range s.AST.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			n := m.Fset.Position(f.End()).Line - m.line(f) + 1
			key := s.Rel + " " + functionName(f)
			limit := max(MaxFunctionLines, allowed[key])
			if n == allowed[key] {
				delete(allowed, key)
			}
			if n > limit {
				out = append(out, Finding{s.Rel, m.line(f), fmt.Sprintf("%s is %d lines long, limit %d: split the function", functionName(f), n, limit)})
			}
		}
	}
	for key, n := range allowed {
		out = append(out, Finding{File: LongFunctions, Msg: fmt.Sprintf("%q is not %d lines any more: lower the number or remove the line", key, n)})
	}
	return out
}

func longFunctions(m *Module) (map[string]int, []Finding) {
	allowed := map[string]int{}
	var out []Finding
	sc := bufio.NewScanner(bytes.NewReader(m.read(LongFunctions)))
	for i := 1; sc.Scan(); i++ {
		line := strings.TrimSpace(sc.Text())
		if line == "" || line[0] == '#' {
			continue
		}
		var path, name string
		var n int
		if _, err := fmt.Sscanf(line, "%s %s %d", &path, &name, &n); err != nil || n <= MaxFunctionLines {
			out = append(out, Finding{LongFunctions, i, fmt.Sprintf("want: path Function lines, with lines over %d", MaxFunctionLines)})
			continue
		}
		allowed[path+" "+name] = n
	}
	return allowed, out
}

// functionName returns Name for a function and Type.Name for a method.
func functionName(f *ast.FuncDecl) string {
	if f.Recv == nil || len(f.Recv.List) == 0 {
		return f.Name.Name
	}
	return receiver(f.Recv.List[0].Type) + "." + f.Name.Name
}

func receiver(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.StarExpr:
		return receiver(e.X)
	case *ast.IndexExpr:
		return receiver(e.X)
	case *ast.IndexListExpr:
		return receiver(e.X)
	case *ast.Ident:
		return e.Name
	}
	return ""
}
