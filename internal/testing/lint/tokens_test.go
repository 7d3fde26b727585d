package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"testing"
)

// TestTokensAreComparedInConstantTime inspects the source, because an ordinary comparison returns the
// same results and differs by too little time for a test to measure.
func TestTokensAreComparedInConstantTime(t *testing.T) {
	for path, function := range map[string]string{
		"../../node/metrics/token.go": "allows",
		"../../console/guard.go":      "equal",
	} {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		found := false
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				return n.Name.Name == function
			case *ast.CallExpr:
				found = found || types.ExprString(n.Fun) == "subtle.ConstantTimeCompare"
			}
			return true
		})
		if !found {
			t.Errorf("%s: %s must compare with subtle.ConstantTimeCompare", path, function)
		}
	}
}
