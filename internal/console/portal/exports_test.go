package portal

import (
	"errors"
	"net/http"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/filesys/volume"
)

const exportPolicy = `{"Version":"2012-10-17","Statement":[
{"Effect":"Allow","Action":"s3:*","Resource":["arn:aws:s3:::exported","arn:aws:s3:::exported/*"]},
{"Effect":"Deny","Action":"s3:GetObject","Resource":"arn:aws:s3:::exported/sealed"}]}`

func testExport(t *testing.T, s *site) {
	c := s.admin.Client()
	check(t, volume.Create(t.Context(), c, "export-files", volume.CreateOptions{}))
	m := must(focifs.Open(t.Context(), c, "export-files", focifs.Options{}))
	check(t, errors.Join(m.WriteFile("open", []byte("open content"), 0o644), m.WriteFile("sealed", []byte("sealed content"), 0o644), m.Close()))
	check(t, c.AddExport(t.Context(), "exported", "export-files", 0, 0, client.ExportOptions{}))
	s.addUserWithPolicy(t, "exa", exportPolicy)
	s.addUser(t, "exb", "export-files=r")
	s.addUser(t, "exc", "*=r")

	b := s.browser(t).login("exa")
	b.get("/buckets/browse?bucket=exported").want(http.StatusOK, "key=open").wantNot("upload-files", "Delete selected")
	b.get("/buckets/object?bucket=exported&key=open").want(http.StatusOK, "open content").wantNot("/buckets/delete")
	b.get("/buckets/download?bucket=exported&key=open").want(http.StatusOK, "open content")
	b.get("/buckets/download?bucket=exported&key=sealed").want(http.StatusForbidden)
	b.get("/buckets/download?bucket=exported&key=missing").want(http.StatusNotFound)
	b.get("/buckets/archive?bucket=exported").want(http.StatusForbidden, "would lack exported/sealed")
	b.get("/buckets/settings?bucket=exported").want(http.StatusOK, "read-only export").wantNot("export-files")
	b.post("/buckets/share?bucket=exported&key=open", "expires", "15m", "endpoint", "http://s3.example").want(http.StatusOK, "http://s3.example/exported/open")

	const raw = "/buckets/download?bucket=export-files&key=super"
	s.browser(t).login("exc").get(raw).want(http.StatusForbidden, "wildcards do not cover")

	other := s.browser(t).login("exb")
	other.get(raw).want(http.StatusOK)
	other.get("/buckets/browse?bucket=exported").want(http.StatusOK, "Your rights do not allow this").wantNot("key=open")
	other.get("/buckets/download?bucket=exported&key=open").want(http.StatusForbidden)
}
