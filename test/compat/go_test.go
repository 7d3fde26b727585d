package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

var publicPackages = []string{".", "client", "client/focifs", "client/lock", "client/otlp", "blobfoci"}

// compileExamples type-checks the examples of a release against this tree. The guides take their Go code from those examples.
func compileExamples(t *testing.T, old string) {
	here, err := filepath.Abs(".")
	check(t, err)
	config := &packages.Config{Context: t.Context(), Mode: packages.LoadSyntax, Overlay: map[string][]byte{}}
	var dirs []string
	for _, pattern := range []string{"client/example_test.go", "client/*/example_test.go", "examples/*/*.go"} {
		for _, path := range glob(t, old, pattern) {
			name := strings.Replace(strings.TrimPrefix(path, old), "example_test.go", "example.go", 1)
			if !strings.HasSuffix(name, "_test.go") {
				target := filepath.Join(here, "released", name)
				config.Overlay[target] = []byte(read(t, "", path))
				dirs = append(dirs, filepath.Dir(target))
			}
		}
	}
	loaded, err := packages.Load(config, dirs...)
	check(t, err)
	// An example may call an unexported helper from another test file, which is no part of the manual.
	helper := regexp.MustCompile(`^undefined: [a-z]\w*$`)
	for _, pkg := range loaded {
		if len(pkg.Syntax) == 0 {
			t.Errorf("%s has no source: %v", pkg.ID, pkg.Errors)
		}
		for _, err := range pkg.TypeErrors {
			if !helper.MatchString(err.Msg) {
				t.Error(err)
			}
		}
	}
}

func glob(t *testing.T, tree, pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(tree, pattern))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	return paths
}

// goNames returns the names that go doc shows for a tree's public packages, as in "client.Session.Get: TYPE".
func goNames(t *testing.T, tree string) (names []string) {
	for _, dir := range publicPackages {
		for _, path := range glob(t, tree, dir+"/*.go") {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			check(t, err)
			ast.FileExports(file)
			for _, decl := range file.Decls {
				for _, name := range declared(decl) {
					if ast.IsExported(name) { // A method can belong to an unexported type.
						names = append(names, file.Name.Name+"."+name)
					}
				}
			}
		}
	}
	return names
}

func declared(decl ast.Decl) (names []string) {
	if f, ok := decl.(*ast.FuncDecl); ok {
		name := f.Name.Name + ": " + typeText(f.Type)
		if f.Recv != nil {
			name = strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + name
		}
		return []string{name}
	}
	for _, spec := range decl.(*ast.GenDecl).Specs {
		switch spec := spec.(type) {
		case *ast.ValueSpec:
			for _, name := range spec.Names {
				names = append(names, name.Name)
			}
		case *ast.TypeSpec:
			names = append(names, spec.Name.Name)
			for _, member := range members(spec.Type) {
				names = append(names, spec.Name.Name+"."+member)
			}
		}
	}
	return names
}

// members returns the fields of a struct, or the methods of an interface.
func members(t ast.Expr) (names []string) {
	var fields []*ast.Field
	switch t := t.(type) {
	case *ast.StructType:
		fields = t.Fields.List
	case *ast.InterfaceType:
		fields = t.Methods.List
	}
	for _, field := range fields {
		if field.Names == nil {
			names = append(names, typeText(field.Type))
		}
		for _, name := range field.Names {
			names = append(names, name.Name+": "+typeText(field.Type))
		}
	}
	return names
}

// typeText prints a type. It omits the names of a function's parameters, which callers cannot depend on.
func typeText(t ast.Expr) string {
	f, ok := t.(*ast.FuncType)
	if !ok {
		return types.ExprString(t)
	}
	list := func(fields *ast.FieldList) string {
		var all []string
		for i := 0; fields != nil && i < len(fields.List); i++ {
			for range max(1, len(fields.List[i].Names)) {
				all = append(all, typeText(fields.List[i].Type))
			}
		}
		return "(" + strings.Join(all, ", ") + ")"
	}
	return "func" + list(f.Params) + " " + list(f.Results)
}
