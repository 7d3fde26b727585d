package reserved

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/foci-store/foci"
)

// Package backup checks the rows of the other reserved buckets, and of the layout's settings.

func TestEveryKeyPrefixHasARow(t *testing.T) {
	values := []string{Bucket, JobBucket, Layout, AdminsPublish, WritersPublish}
	paths, _ := filepath.Glob("*.go")
	found := 0
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			spec, ok := n.(*ast.ValueSpec)
			if !ok || len(spec.Values) == 0 || !spec.Names[0].IsExported() {
				continue
			}
			literal, ok := spec.Values[0].(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING {
				continue
			}
			prefix, _ := strconv.Unquote(literal.Value)
			if slices.Contains(values, prefix) {
				continue
			}
			found++
			if KindOf(Name(prefix, "")).Prefix != prefix {
				t.Errorf("%s has no row in Kinds, or an earlier row hides it", spec.Names[0])
			}
		}
	}
	if rows := len(Prefixes(0)); found != rows {
		t.Errorf("found %d prefixes for %d rows", found, rows)
	}
}

func TestSettingsAreRemovedInASafeOrder(t *testing.T) {
	for _, pair := range [][2]string{{ACL, Policy}, {Policy, PublicAccessBlock}, {ACL, Ownership}, {Lifecycle, Versioning}} {
		if first := slices.Index(Settings, pair[0]); first < 0 || first > slices.Index(Settings, pair[1]) {
			t.Errorf("%s must be removed before %s", pair[0], pair[1])
		}
	}
}

func TestMayRevoke(t *testing.T) {
	for n, want := range map[foci.Name]bool{
		Name(Publishing, "docs"):               true,
		Name(Witnesses+Users, "ann"):           true,
		JobDefinitions:                         true,
		Name(Tags, "docs"):                     false,
		Name(Witnesses+Logging, "docs"):        false,
		{Bucket: JobBucket, Key: "state/1"}:    false,
		{Bucket: "docs", Key: Policy + "docs"}: false,
	} {
		if got := MayRevoke(n); got != want {
			t.Errorf("MayRevoke(%v) = %t", n, got)
		}
	}
}
