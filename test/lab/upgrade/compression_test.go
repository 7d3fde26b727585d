package upgrade

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testcontent"
)

// cannotRead is part of every refusal that a release without compression gets.
const cannotRead = "which this client's release cannot read"

// keepsCompressedObjects checks that a release without compression never returns or stores a compressed payload as content.
func keepsCompressedObjects(t *testing.T, old release, current string) {
	c := startRelease(t, release{has: old.has, binary: current})
	c.run(current, nil, "bucket", "create", "logs", "--compress")
	c.run(current, nil, "bucket", "create", "history", "--compress")
	c.run(current, nil, "bucket", "set", "history", "--versioning", "enabled")
	s, done := c.session()
	defer done()
	// The old release cannot repair a compressed record, so its changes fail while a replica lags.
	s = s.With(client.SessionOptions{Ack: foci.All})
	for _, bucket := range []string{"logs", "history"} {
		for key, size := range map[string]int{"small": 100 << 10, "large": 5 << 20} {
			o := &compressedObject{c: c, old: old.binary, session: s, name: foci.Name{Bucket: bucket, Key: key}, original: testcontent.Text(size, 1)}
			o.checkReads()
			o.checkEdits()
			o.checkReplacement()
		}
	}
	c.refuses(old.binary, cannotRead, "backup", filepath.Join(t.TempDir(), "backup"))

	c.run(current, nil, "fs", "create", "packed", "--compress")
	c.run(old.binary, nil, "fs", "create", "home")
	c.mount(old.binary, "home")
	c.refuses(current, "mount", "bucket", "set", "home", "--compress")
	if stat := c.run(current, nil, "bucket", "stat", "home", "--json"); bytes.Contains(stat, []byte(`"compression"`)) {
		t.Errorf("the file system compresses although the old release has mounted it: %s", stat)
	}
	c.refuses(old.binary, cannotRead, "mount", "packed", t.TempDir())
}

// compressedObject is an object that this build writes for the commands of an old release to use.
type compressedObject struct {
	c        *cluster
	old      string
	session  *client.Session
	name     foci.Name
	original []byte
}

// reset stores the original content, which the bucket compresses.
func (o *compressedObject) reset() client.Result {
	r, err := o.session.Put(o.c.t.Context(), o.name, bytes.NewReader(o.original), int64(len(o.original)), client.PutOptions{})
	must(o.c.t, err)
	return r
}

// want fails unless this build reads the given content.
func (o *compressedObject) want(after string, n foci.Name, id client.VersionID, content []byte) {
	o.c.t.Helper()
	var got []byte
	r, err := o.session.Get(o.c.t.Context(), n, client.GetOptions{VersionID: id})
	if err == nil {
		got, err = io.ReadAll(r)
		err = errors.Join(err, r.Close(), same(got, content))
	}
	if err != nil {
		o.c.t.Errorf("%v after the old release's %s: %v", n, after, err)
	}
}

// checkReads requires that the old release can list and stat the object, and gets the right bytes or a refusal.
func (o *compressedObject) checkReads() {
	o.reset()
	t, key := o.c.t, o.name.String()
	switch got := o.c.try(o.old, nil, "get", key); {
	case got.status == 0:
		must(t, same(got.stdout, o.original))
	case len(got.stdout) > 0 || !strings.Contains(string(got.stderr), cannotRead):
		t.Errorf("get %s: %d bytes and the error %s; want no bytes and a refusal", key, len(got.stdout), got.stderr)
	}
	for _, command := range [][]string{{"stat", key, "--json"}, {"ls", o.name.Bucket, "--json"}} {
		if out := o.c.run(o.old, nil, command...); !bytes.Contains(out, fmt.Appendf(nil, `"size":%d`, len(o.original))) {
			t.Errorf("%q does not show the content's size %d: %s", command, len(o.original), out)
		}
	}
}

// checkEdits requires that each command that builds on the stored content either works or changes nothing.
func (o *compressedObject) checkEdits() {
	key, content := o.name.String(), o.original
	duplicate := foci.Name{Bucket: o.name.Bucket, Key: o.name.Key + "-copy"}
	if o.c.try(o.old, nil, "cp", "foci://"+key, "foci://"+duplicate.String()).status == 0 {
		o.want("copy", duplicate, "", content)
	} else if _, err := o.session.Stat(o.c.t.Context(), duplicate); !errors.Is(err, foci.NotFound) {
		o.c.t.Errorf("%v after a failed copy: got %v, want NotFound", duplicate, err)
	}
	for _, command := range [][]string{{"update", key, "--", "sh", "-c", "cat; printf tail"}, {"append", key}} {
		if o.c.try(o.old, []byte("tail"), command...).status == 0 {
			content = slices.Concat(content, []byte("tail"))
		}
		o.want(command[0], o.name, "", content)
	}
}

// checkReplacement requires that the old release can overwrite and delete the object, and that a replaced version stays intact.
func (o *compressedObject) checkReplacement() {
	key, replacement := o.name.String(), []byte("replaced")
	isVersioned := o.session.Client().Bucket(o.name.Bucket).Versioning == client.VersioningEnabled
	for _, command := range []string{"put", "put --if-version", "rm"} {
		stored := o.reset()
		args := slices.Insert(strings.Fields(command), 1, key)
		if command == "put --if-version" {
			args = append(args, stored.Version.String())
		}
		o.c.run(o.old, replacement, args...)
		if command != "rm" {
			o.want(command, o.name, "", replacement)
		} else if _, err := o.session.Stat(o.c.t.Context(), o.name); !errors.Is(err, foci.NotFound) {
			o.c.t.Errorf("%s after the old release's rm: got %v, want NotFound", key, err)
		}
		if isVersioned {
			o.want(command, o.name, stored.VersionID, o.original)
		}
	}
	if isVersioned {
		o.checkRollback()
	}
}

// checkRollback requires that the old release cannot begin a deletion of the current version, which it could not finish.
func (o *compressedObject) checkRollback() {
	o.reset()
	current := o.reset()
	o.c.refuses(o.old, cannotRead, "rm", o.name.String(), "--version", string(current.VersionID))
	if _, err := o.session.Put(o.c.t.Context(), o.name, strings.NewReader("next"), 4, client.PutOptions{}); err != nil {
		o.c.t.Fatal(err)
	}
	o.want("refused rm --version", o.name, current.VersionID, o.original)
}
