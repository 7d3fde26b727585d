//go:build analyze

// Analyze runs the checks of go vet and of staticcheck. Each of those programs loads every package and all of its
// dependencies, which takes most of their time, so this program loads the packages once for both. It has the flags of
// staticcheck:
//
//	go run -tags analyze ./internal/testing/analyze ./...
//
// The build tag keeps the analyzers out of go test ./..., which would otherwise compile them.
package main

import (
	"os"

	"golang.org/x/tools/go/analysis/suite/vet"
	"honnef.co/go/tools/lintcmd"
	"honnef.co/go/tools/simple"
	"honnef.co/go/tools/staticcheck"
	"honnef.co/go/tools/stylecheck"
	"honnef.co/go/tools/unused"
)

func main() {
	cmd := lintcmd.NewCommand("analyze")
	cmd.ParseFlags(os.Args[1:])
	cmd.AddBareAnalyzers(vet.Suite...)
	cmd.AddAnalyzers(simple.Analyzers...)
	cmd.AddAnalyzers(staticcheck.Analyzers...)
	cmd.AddAnalyzers(stylecheck.Analyzers...)
	cmd.AddAnalyzers(unused.Analyzer)
	cmd.Run()
}
