package compat

import (
	"go/ast"
	"go/constant"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/types/typeutil"
)

// source is the type-checked source of cmd/foci and of the packages of this module that it imports.
type source struct {
	t        *testing.T
	packages map[string]*packages.Package // by import path
	funcs    map[*types.Func]function

	// constructors maps the Short text of each command to the function that builds the command.
	constructors map[string]*types.Func

	// encoders caches the results of encodedParameter.
	encoders map[*types.Func]int
}

// function is a function declaration and the package that contains it.
type function struct {
	*ast.FuncDecl
	pkg *packages.Package
}

func loadSource(t *testing.T, tree string) *source {
	t.Helper()
	paths := strings.Fields(output(t, tree, "go", "list", "-deps", "-f", "{{if and .Module .Module.Main}}{{.ImportPath}}{{end}}", "./cmd/foci"))
	loaded, err := packages.Load(&packages.Config{Context: t.Context(), Dir: tree, Mode: packages.LoadSyntax}, paths...)
	if err != nil {
		t.Fatal(err)
	}
	s := &source{
		t: t, packages: map[string]*packages.Package{}, funcs: map[*types.Func]function{},
		constructors: map[string]*types.Func{}, encoders: map[*types.Func]int{},
	}
	for _, pkg := range loaded {
		if len(pkg.Errors) > 0 {
			t.Fatalf("%s: %v", pkg.PkgPath, pkg.Errors)
		}
		s.packages[pkg.PkgPath] = pkg
		for _, file := range pkg.Syntax {
			for _, decl := range file.Decls {
				if decl, ok := decl.(*ast.FuncDecl); ok && decl.Body != nil {
					s.add(function{decl, pkg})
				}
			}
		}
	}
	return s
}

// add indexes a function and the commands that it builds.
func (s *source) add(f function) {
	obj := f.pkg.TypesInfo.Defs[f.Name].(*types.Func)
	s.funcs[obj] = f
	for node := range ast.Preorder(f.Body) {
		field, ok := node.(*ast.KeyValueExpr)
		if !ok {
			continue
		}
		if key, ok := field.Key.(*ast.Ident); !ok || key.Name != "Short" {
			continue
		}
		if summary, ok := stringConstant(f.pkg, field.Value); ok {
			if other := s.constructors[summary]; other != nil && other != obj {
				s.t.Fatalf("%s and %s build commands with the same summary %q; give each command its own", other.Name(), obj.Name(), summary)
			}
			s.constructors[summary] = obj
		}
	}
}

// configFiles lists the files that users write or edit, and the types that they are decoded into.
var configFiles = []struct{ file, tag, pkg, typ string }{
	{"foci.toml", "toml", "internal/cli/settings", "Node"},
	{"nodes.toml", "toml", "internal/cluster/layout", "Plan"},
	{"layout.json", "json", "internal/cluster/layout", "Layout"},
	{"contexts.json", "json", "internal/cli/contexts", "All"},
}

// configKeys returns a line for each key of each file in configFiles.
func (s *source) configKeys() []string {
	var lines []string
	for _, c := range configFiles {
		pkg := s.packages[module+"/"+c.pkg]
		if pkg == nil || pkg.Types.Scope().Lookup(c.typ) == nil {
			s.t.Fatalf("the type of %s is not %s.%s; update configFiles", c.file, c.pkg, c.typ)
		}
		for _, f := range s.fields(pkg.Types.Scope().Lookup(c.typ).Type(), c.tag, nil) {
			lines = append(lines, "config "+c.file+" "+f.path)
		}
	}
	return lines
}

// assignment matches the start of an entry that Foci adds to the environment of a child process.
var assignment = regexp.MustCompile(`^(FOCI_[A-Z0-9_]+)=`)

// environment returns a line for each environment variable that the program reads or sets.
func (s *source) environment() []string {
	var lines []string
	for _, pkg := range s.packages {
		for _, file := range pkg.Syntax {
			for node := range ast.Preorder(file) {
				if line := environmentUse(pkg, node); line != "" {
					lines = append(lines, line)
				}
			}
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

func environmentUse(pkg *packages.Package, node ast.Node) string {
	switch node := node.(type) {
	case *ast.BasicLit:
		text, _ := stringConstant(pkg, node)
		if m := assignment.FindStringSubmatch(text); m != nil {
			return "env " + m[1] + " set"
		}
	case *ast.CallExpr:
		callee := typeutil.StaticCallee(pkg.TypesInfo, node)
		if callee == nil {
			return ""
		}
		switch callee.FullName() {
		case "os.UserConfigDir":
			return "env XDG_CONFIG_HOME read"
		case "os.Getenv", "os.LookupEnv", "(*" + module + "/internal/cli/command.App).getenv":
			if name, ok := stringConstant(pkg, node.Args[0]); ok {
				return "env " + name + " read"
			}
		}
	}
	return ""
}

func stringConstant(pkg *packages.Package, e ast.Expr) (string, bool) {
	v := pkg.TypesInfo.Types[e].Value
	if v == nil || v.Kind() != constant.String {
		return "", false
	}
	return constant.StringVal(v), true
}
