package cli_test

import (
	"go/ast"
	"go/types"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/foci-store/foci/internal/testing/testmain"
)

// TestJSONHasOneSpelling examines the types of everything that commands print as JSON: all keys
// are snake_case, and every duration is in nanoseconds, which its key says.
func TestJSONHasOneSpelling(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	info := commandTypes(t)
	w := &jsonTypes{seen: map[types.Type]bool{}, t: t}
	printed := 0
	for call, args := range map[string]int{"Print": 0, "WriteJSON": 1} {
		for e, sel := range calls(info) {
			if sel != call {
				continue
			}
			printed++
			w.value(info.TypeOf(e.Args[args]), sel)
		}
	}
	for _, i := range info.Instances { // what generic functions print
		if n, ok := i.Type.(*types.Named); ok && n.Obj().Pkg().Path() == "iter" {
			continue // An iterator is never printed.
		}
		for p := range i.TypeArgs.Types() {
			if n, ok := types.Unalias(p).(*types.Named); ok && n.Obj().Pkg() != nil && n.Obj().Pkg().Name() == "client" {
				w.value(p, "an argument of a generic function")
			}
		}
	}
	if printed < 30 || len(w.seen) < 60 {
		t.Errorf("only %d calls that print JSON were found, with %d types", printed, len(w.seen))
	}
}

// userEnviron is the environment before clitest.Main replaces the home directory, where the go command has its caches.
var userEnviron = os.Environ()

// commandTypes type-checks the packages that implement commands, and merges the results.
func commandTypes(t *testing.T) *types.Info {
	t.Helper()
	var patterns []string
	for _, dir := range commandDirs(t) {
		patterns = append(patterns, "./"+dir)
	}
	loaded, err := packages.Load(&packages.Config{Context: t.Context(), Mode: packages.LoadSyntax, Env: userEnviron}, patterns...)
	if err != nil {
		t.Fatal(err)
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Instances: map[*ast.Ident]types.Instance{}}
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			t.Fatal(p.Errors)
		}
		maps.Copy(info.Types, p.TypesInfo.Types)
		maps.Copy(info.Instances, p.TypesInfo.Instances)
	}
	return info
}

// calls are the calls in a package, with the name of what they call.
func calls(info *types.Info) map[*ast.CallExpr]string {
	all := map[*ast.CallExpr]string{}
	for e := range info.Types {
		c, ok := e.(*ast.CallExpr)
		if !ok {
			continue
		}
		switch f := c.Fun.(type) {
		case *ast.SelectorExpr:
			all[c] = f.Sel.Name
		case *ast.Ident:
			all[c] = f.Name
		}
	}
	return all
}

// jsonTypes walks types as encoding/json does.
type jsonTypes struct {
	seen map[types.Type]bool
	t    *testing.T
}

var (
	snakeCase = regexp.MustCompile(`^[a-z][a-z0-9]*(_[a-z0-9]+)*$`)
	otherUnit = regexp.MustCompile(`(^|[^r]_)(s|ms|us|seconds)$`) // but per_second is a rate
)

func (w *jsonTypes) value(t types.Type, in string) {
	t = types.Unalias(t)
	if w.seen[t] || marshals(t) {
		return
	}
	w.seen[t] = true
	if n, ok := t.(*types.Named); ok {
		in = n.Obj().Name()
	}
	switch u := t.Underlying().(type) {
	case *types.Pointer:
		w.value(u.Elem(), in)
	case *types.Slice:
		w.value(u.Elem(), in)
	case *types.Array:
		w.value(u.Elem(), in)
	case *types.Map:
		w.value(u.Elem(), in)
	case *types.Struct:
		for i := range u.NumFields() {
			w.field(u.Field(i), reflect.StructTag(u.Tag(i)).Get("json"), in)
		}
	}
}

func (w *jsonTypes) field(f *types.Var, tag, in string) {
	name, _, _ := strings.Cut(tag, ",")
	if tag == "-" || !f.Exported() && !f.Embedded() {
		return
	}
	if name != "" || !f.Embedded() {
		if !snakeCase.MatchString(name) {
			w.t.Errorf("%s.%s is %q in JSON: give it a key in snake_case", in, f.Name(), name)
		}
		// What foci bench measures names its unit: microseconds with fractions.
		if f.Type().String() == "time.Duration" && !strings.HasSuffix(name, "_ns") || otherUnit.MatchString(name) && f.Pkg().Name() != "bench" {
			w.t.Errorf("%s.%s is %q in JSON: a duration is in nanoseconds, and its key ends with _ns", in, f.Name(), name)
		}
	}
	w.value(f.Type(), in+"."+f.Name())
}

// marshals reports whether a type has a JSON of its own: a text, as ids and times have.
func marshals(t types.Type) bool {
	methods := types.NewMethodSet(types.NewPointer(t))
	return slices.ContainsFunc([]string{"MarshalJSON", "MarshalText"}, func(name string) bool { return methods.Lookup(nil, name) != nil })
}
