package compat

import (
	"go/ast"
	"go/types"
	"maps"
	"slices"
	"strings"

	"golang.org/x/tools/go/types/typeutil"
)

// jsonFields returns a line for each JSON field that a command can print.
//
// It starts at the function that builds the command and follows every function of the command packages
// that is referred to, except those that build other commands. Each value that reaches
// encoding/json on the way counts as output. The root command starts at Main, which prints errors.
func (s *source) jsonFields(command, summary string) []string {
	start := s.constructors[summary]
	switch words := strings.Fields(command); {
	case len(words) == 1:
		start = s.packages[commandPackage].Types.Scope().Lookup("Main").(*types.Func)
	case words[1] == "help" || words[1] == "completion": // provided by cobra
		return nil
	case start == nil:
		s.t.Fatalf("cannot find the function that builds %q; its cobra.Command needs a constant Short", command)
	}
	w := outputWalk{source: s, seen: map[*types.Func]bool{}, objects: map[string][]field{}}
	w.visit(start, nil)
	var lines []string
	for _, fields := range w.objects {
		for _, f := range fields {
			lines = append(lines, "json "+command+" "+f.path+" "+f.kind)
		}
	}
	return lines
}

// implementsCommands reports whether a package is internal/cli, a command package such as objectcmd, or the
// shared package command.
func implementsCommands(path string) bool {
	rest, ok := strings.CutPrefix(path, commandPackage)
	return ok && (rest == "" || rest == "/command" || strings.HasSuffix(rest, "cmd"))
}

// outputWalk collects the JSON objects of one command.
type outputWalk struct {
	*source
	seen    map[*types.Func]bool
	objects map[string][]field // by Go type
}

func (w *outputWalk) visit(fn *types.Func, bound bindings) {
	f, ok := w.funcs[fn.Origin()]
	if !ok || w.seen[fn] || !implementsCommands(f.pkg.PkgPath) {
		return
	}
	w.seen[fn] = true
	for _, value := range w.encoded(f) {
		typ := f.pkg.TypesInfo.TypeOf(value)
		if types.IsInterface(bound.resolve(typ)) {
			if parameterIndex(f, value) < 0 {
				w.t.Errorf("%v: cannot determine the JSON fields of an interface value; print a concrete type", f.pkg.Fset.Position(value.Pos()))
			}
			continue
		}
		w.objects[strings.TrimPrefix(typ.String(), "*")] = w.fields(typ, "json", bound)
	}
	constructors := slices.Collect(maps.Values(w.constructors))
	for node := range ast.Preorder(f.Body) {
		id, ok := node.(*ast.Ident)
		if !ok {
			continue
		}
		if next, ok := f.pkg.TypesInfo.Uses[id].(*types.Func); ok && !slices.Contains(constructors, next) {
			w.visit(next, bound.enter(next, f.pkg.TypesInfo.Instances[id].TypeArgs))
		}
	}
}

// encoded returns the expressions that a function passes to encoding/json, directly or through
// a helper such as App.Print.
func (s *source) encoded(f function) []ast.Expr {
	var values []ast.Expr
	for node := range ast.Preorder(f.Body) {
		if call, ok := node.(*ast.CallExpr); ok {
			if i := s.encodedParameter(typeutil.StaticCallee(f.pkg.TypesInfo, call)); i >= 0 {
				values = append(values, call.Args[i])
			}
		}
	}
	return values
}

// encodedParameter returns the index of the parameter of type any that fn encodes as JSON, or -1.
func (s *source) encodedParameter(fn *types.Func) int {
	if fn == nil {
		return -1
	}
	switch fn.FullName() {
	case "encoding/json.Marshal", "encoding/json.MarshalIndent", "(*encoding/json.Encoder).Encode":
		return 0
	}
	if i, ok := s.encoders[fn]; ok {
		return i
	}
	s.encoders[fn] = -1 // ends recursion
	if f, ok := s.funcs[fn]; ok && implementsCommands(f.pkg.PkgPath) {
		for _, value := range s.encoded(f) {
			if i := parameterIndex(f, value); i >= 0 && types.IsInterface(f.pkg.TypesInfo.TypeOf(value)) {
				s.encoders[fn] = i
			}
		}
	}
	return s.encoders[fn]
}

// parameterIndex returns the index of the parameter of f that e names, or -1.
func parameterIndex(f function, e ast.Expr) int {
	id, ok := e.(*ast.Ident)
	if !ok {
		return -1
	}
	params := f.pkg.TypesInfo.Defs[f.Name].(*types.Func).Signature().Params()
	return slices.IndexFunc(slices.Collect(params.Variables()), func(p *types.Var) bool { return p == f.pkg.TypesInfo.Uses[id] })
}

// bindings maps the type parameters of generic functions to their type arguments.
type bindings map[*types.TypeParam]types.Type

func (b bindings) resolve(t types.Type) types.Type {
	if p, ok := t.(*types.TypeParam); ok && b[p] != nil {
		return b[p]
	}
	return t
}

// enter returns the bindings inside fn. args are the type arguments if fn is a generic function.
func (b bindings) enter(fn *types.Func, args *types.TypeList) bindings {
	params := fn.Origin().Signature().TypeParams()
	if recv := fn.Signature().Recv(); recv != nil {
		if named, ok := deref(recv.Type()).(*types.Named); ok {
			params, args = fn.Origin().Signature().RecvTypeParams(), named.TypeArgs()
		}
	}
	inner := bindings{}
	maps.Copy(inner, b)
	for i := range min(params.Len(), args.Len()) {
		inner[params.At(i)] = b.resolve(args.At(i))
	}
	return inner
}
