package objectcmd

import (
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cli/command"
)

// TestBothDoorsShowTheSameMetadata: S3 clients see what foci put gave an object, and foci stat what
// an S3 client did.
func TestBothDoorsShowTheSameMetadata(t *testing.T) {
	d := metadataFlags{contentType: "text/html", pairs: []string{"Author=ada", "note=a=b, c"}}
	meta, err := d.encode()
	if err != nil {
		t.Fatal(err)
	}
	h := http.Header{}
	objmeta.Of(&client.Info{Meta: meta}).Show(h, &client.Info{}, nil)
	name := "author" // S3 clients see it as it is, not as headers are written
	if got := h["X-Amz-Meta-"+name]; h.Get("Content-Type") != "text/html" || len(got) != 1 || got[0] != "ada" {
		t.Errorf("an S3 client sees %v", h)
	}
	a, err := objmeta.FromHeaders(http.Header{"Content-Type": {"text/css"}, "Cache-Control": {"no-store"}, "X-Amz-Meta-Author": {"bob"}})
	if err != nil {
		t.Fatal(err)
	}
	if meta, err = a.Encode(); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	show := &command.App{Stdout: &out}
	if err := printInfo(show, foci.Name{Bucket: "docs", Key: "a"}, client.Info{Meta: meta}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"content-type   text/css", "cache-control  no-store", "meta           author=bob"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("foci stat shows %q, want %q", out.String(), want)
		}
	}
}

// TestMetadataThatNoHeaderCanCarryIsRefused: an S3 client could not read the object.
func TestMetadataThatNoHeaderCanCarryIsRefused(t *testing.T) {
	for _, pair := range []string{"", "a", "=b", "a b=c", "a:=c", "a=b\nc", "a=" + strings.Repeat("x", maxMetadata)} {
		d := metadataFlags{pairs: []string{pair}}
		if _, err := d.encode(); command.ExitStatus(err) != command.StatusUsage {
			t.Errorf("%.20q: %v", pair, err)
		}
	}
	if meta, err := (&metadataFlags{}).encode(); meta != nil || err != nil {
		t.Errorf("without flags: %q, %v", meta, err)
	}
}
