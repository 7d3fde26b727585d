package s3clients

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
)

// objectInterface is one way to use a cluster. Writes return the version ID that the interface
// reports. An empty id selects the current version. Any unexpected error fails the test.
type objectInterface interface {
	setVersioning(bucket string, state client.Versioning)
	put(n foci.Name, content []byte) string
	remove(n foci.Name) string
	deleteVersion(n foci.Name, id string)
	undelete(n foci.Name)
	copy(to, from foci.Name, id string) string
	move(to, from foci.Name) (copyID, markerID string)
	// get returns nil if the version is missing or is a delete marker.
	get(n foci.Name, id string) *modelVersion
	list(bucket string) []listed
	listVersions(bucket string) []listed
}

// listed is an entry of a listing. A listing of keys sets only Key and Size.
type listed struct {
	Key    string `json:"key"`
	Size   int64  `json:"size"`
	ID     string `json:"version_id"`
	Latest bool   `json:"latest"`
	Marker bool   `json:"delete_marker"`
}

// tagPrefix precedes the value in the stored form of the only tag that the model test uses.
const tagPrefix = "tag="

// goInterface uses the Go client.
type goInterface struct {
	t *testing.T
	s *client.Session
}

func (g goInterface) id(res client.Result, err error) string {
	g.t.Helper()
	must(g.t, err)
	return string(res.VersionID)
}

func (g goInterface) setVersioning(bucket string, state client.Versioning) {
	must(g.t, g.s.Client().SetBucket(g.t.Context(), bucket, client.BucketSettings{Versioning: state}))
}

func (g goInterface) put(n foci.Name, content []byte) string {
	return g.id(g.s.Put(g.t.Context(), n, bytes.NewReader(content), int64(len(content)), client.PutOptions{}))
}

func (g goInterface) append(n foci.Name, content []byte) string {
	return g.id(g.s.Append(g.t.Context(), n, bytes.NewReader(content), int64(len(content))))
}

func (g goInterface) multipart(n foci.Name, contents ...[]byte) string {
	u, err := g.s.Upload(n)
	must(g.t, err)
	parts := make([]client.Part, len(contents))
	for i, content := range contents {
		parts[i], err = u.Part(g.t.Context(), i+1, bytes.NewReader(content), int64(len(content)))
		must(g.t, err)
	}
	return g.id(u.Complete(g.t.Context(), parts, client.PutOptions{}))
}

func (g goInterface) remove(n foci.Name) string {
	return g.id(g.s.Delete(g.t.Context(), n, client.Condition{}))
}

func (g goInterface) deleteVersion(n foci.Name, id string) {
	_, err := g.s.DeleteVersion(g.t.Context(), n, client.VersionID(id))
	must(g.t, err)
}

func (g goInterface) undelete(n foci.Name) {
	_, err := g.s.Undelete(g.t.Context(), n)
	must(g.t, err)
}

func (g goInterface) copy(to, from foci.Name, id string) string {
	return g.id(g.s.Copy(g.t.Context(), to, from, client.CopyOptions{VersionID: client.VersionID(id)}))
}

func (g goInterface) move(to, from foci.Name) (copyID, markerID string) {
	obj, err := g.s.Open(g.t.Context(), from, client.OpenOptions{})
	must(g.t, err)
	defer obj.Close()
	return g.id(obj.CopyTo(g.t.Context(), to, client.PutOptions{})), g.id(obj.RemoveIfUnchanged(g.t.Context()))
}

func (g goInterface) tag(n foci.Name, id, value string) {
	_, err := g.s.SetMeta(g.t.Context(), n, client.VersionID(id), func(old []byte) ([]byte, error) {
		var a objmeta.Attributes
		if len(old) > 0 {
			must(g.t, json.Unmarshal(old, &a))
		}
		a.Tags = tagPrefix + value
		return a.Encode()
	})
	must(g.t, err)
}

func (g goInterface) get(n foci.Name, id string) *modelVersion {
	obj, err := g.s.Get(g.t.Context(), n, client.GetOptions{VersionID: client.VersionID(id)})
	if foci.KindOf(err) == foci.NotFound {
		return nil
	}
	must(g.t, err)
	defer obj.Close()
	content, err := io.ReadAll(obj)
	must(g.t, err)
	return &modelVersion{id: string(obj.VersionID), content: content, tag: strings.TrimPrefix(objmeta.Of(&obj.Info).Tags, tagPrefix)}
}

func (g goInterface) list(bucket string) (all []listed) {
	for item, err := range g.s.List(g.t.Context(), bucket, client.ListOptions{}) {
		must(g.t, err)
		all = append(all, listed{Key: item.Key, Size: item.Size})
	}
	return all
}

func (g goInterface) listVersions(bucket string) (all []listed) {
	for v, err := range g.s.ListVersions(g.t.Context(), bucket, client.ListVersionsOptions{}) {
		must(g.t, err)
		all = append(all, listed{v.Key, v.Size, string(v.ID), v.Latest, v.DeleteMarker})
	}
	return all
}

// cliInterface runs the foci command.
type cliInterface struct {
	t       *testing.T
	remotes string
}

// run runs a command and returns its standard output. The result found is false if the command
// exited with the status for "not found".
func (c cliInterface) run(stdin []byte, args ...string) (stdout []byte, found bool) {
	c.t.Helper()
	const statusNotFound = 3
	var stderr bytes.Buffer
	cmd := exec.CommandContext(c.t.Context(), binary, args...)
	cmd.Env = append(cmd.Environ(), "FOCI_REMOTE="+c.remotes)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(stdin), &stderr
	stdout, err := cmd.Output()
	if err != nil && cmd.ProcessState.ExitCode() != statusNotFound {
		c.t.Fatalf("foci %q: %v: %s", args, err, &stderr)
	}
	return stdout, err == nil
}

func (c cliInterface) must(stdin []byte, args ...string) []byte {
	c.t.Helper()
	stdout, found := c.run(stdin, args...)
	if !found {
		c.t.Fatalf("foci %q: not found", args)
	}
	return stdout
}

// lines runs a command with --json and decodes its output.
func (c cliInterface) lines(stdin []byte, args ...string) (all []listed) {
	c.t.Helper()
	for line := range bytes.Lines(c.must(stdin, append(args, "--json")...)) {
		var l listed
		must(c.t, json.Unmarshal(line, &l))
		all = append(all, l)
	}
	return all
}

// currentID returns the ID of the current version or delete marker, which cp and mv do not print.
func (c cliInterface) currentID(n foci.Name) string {
	out, _ := c.run(nil, "ls", "--versions", "--limit", "1", "--json", n.String())
	var l listed
	if len(out) > 0 {
		must(c.t, json.Unmarshal(out, &l))
	}
	return cmp.Or(l.ID, null)
}

// withVersion adds --version to a command line, unless id is empty.
func withVersion(id string, args ...string) []string {
	if id == "" {
		return args
	}
	return append(args, "--version", id)
}

func (c cliInterface) setVersioning(bucket string, state client.Versioning) {
	c.must(nil, "bucket", "set", bucket, "--versioning", string(state))
}

func (c cliInterface) put(n foci.Name, content []byte) string {
	return c.lines(content, "put", n.String())[0].ID
}

func (c cliInterface) append(n foci.Name, content []byte) string {
	return c.lines(content, "append", n.String())[0].ID
}

func (c cliInterface) remove(n foci.Name) string { return c.lines(nil, "rm", n.String())[0].ID }

func (c cliInterface) deleteVersion(n foci.Name, id string) {
	c.must(nil, "rm", n.String(), "--version", id)
}

func (c cliInterface) undelete(n foci.Name) { c.must(nil, "undelete", n.String()) }

func (c cliInterface) copy(to, from foci.Name, id string) string {
	c.must(nil, withVersion(id, "cp", "foci://"+from.String(), "foci://"+to.String())...)
	return c.currentID(to)
}

func (c cliInterface) move(to, from foci.Name) (copyID, markerID string) {
	c.must(nil, "mv", from.String(), to.String())
	return c.currentID(to), c.currentID(from)
}

func (c cliInterface) get(n foci.Name, id string) *modelVersion {
	content, found := c.run(nil, withVersion(id, "get", n.String())...)
	if !found {
		return nil
	}
	var stat struct {
		ID   string `json:"version_id"`
		Tags string `json:"tags"`
	}
	must(c.t, json.Unmarshal(c.must(nil, withVersion(id, "stat", n.String(), "--json")...), &stat))
	return &modelVersion{id: stat.ID, content: content, tag: strings.TrimPrefix(stat.Tags, tagPrefix)}
}

func (c cliInterface) list(bucket string) []listed {
	all := c.lines(nil, "ls", "-r", bucket)
	for i := range all {
		all[i].ID = ""
	}
	return all
}

func (c cliInterface) listVersions(bucket string) []listed {
	return c.lines(nil, "ls", "-r", "--versions", bucket)
}
