package lint

import (
	"go/ast"
	"slices"
	"strings"
)

// errorTextReaders lists the product files that may search or edit an error's text, each with its reason.
var errorTextReaders = []string{
	"error_facts.go",                        // removes an error's own Command
	"internal/cli/bucketcmd/provider.go",    // an error of package x509
	"internal/cli/command/errors.go",        // the errors of cobra
	"internal/cli/transfer/download.go",     // puts joined errors on one line
	"internal/cluster/layout/error_text.go", // summarizes the errors of replicas
	"internal/core/txn/finish.go",           // avoids naming a node twice
	"internal/jobs/importer",                // the errors of other stores
	"internal/jobs/notify/webhook.go",       // the errors of net/http
	"internal/operate/declare/parse.go",     // the errors of the YAML parser
	"internal/remote/s3store/errors.go",     // the errors of the S3 library
	"internal/s3/request/response.go",       // keeps quoted keys out of the log
	"internal/testing", "test", "bench",     // no product code
}

// ErrorTexts checks that the product passes no error's text to package strings. A program that depends on the wording of
// a message breaks silently when the wording changes.
func ErrorTexts(m *Module) []Finding {
	var out []Finding
	for s := range m.sources() {
		isListed := slices.ContainsFunc(errorTextReaders, func(allowed string) bool { return within(s.Rel, allowed) })
		if isListed || strings.HasSuffix(s.Rel, "_test.go") {
			continue
		}
		ast.Inspect(s.AST, func(n ast.Node) bool {
			receiver, _, args := selectorCall(n)
			if x, ok := receiver.(*ast.Ident); !ok || x.Name != "strings" || len(args) == 0 {
				return true
			}
			if _, method, args := selectorCall(args[0]); method == "Error" && len(args) == 0 {
				out = append(out, Finding{s.Rel, m.line(n), "reads an error's text: use its kind, field, command or cause"})
			}
			return true
		})
	}
	return out
}

// selectorCall returns the parts of a call x.name(args), or zero values for another node.
func selectorCall(n ast.Node) (x ast.Expr, name string, args []ast.Expr) {
	if call, ok := n.(*ast.CallExpr); ok {
		if f, ok := call.Fun.(*ast.SelectorExpr); ok {
			return f.X, f.Sel.Name, call.Args
		}
	}
	return nil, "", nil
}
