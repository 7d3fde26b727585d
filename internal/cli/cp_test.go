package cli_test

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
)

// fileTime is the modification time of the files that makeFiles creates.
var fileTime = time.Unix(1700000000, 123456700)

// makeFiles creates files that contain their own paths. A path that ends with a slash is a folder.
func makeFiles(t *testing.T, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(path, "/") {
			writeWith(t, path, []byte(path), 0o644, fileTime)
		}
	}
}

func writeWith(t *testing.T, path string, content []byte, mode fs.FileMode, mtime time.Time) {
	t.Helper()
	if err := errors.Join(os.WriteFile(path, content, mode), os.Chmod(path, mode), os.Chtimes(path, mtime, mtime)); err != nil {
		t.Fatal(err)
	}
}

func wantAttributes(t *testing.T, path string, mode fs.FileMode, mtime time.Time) {
	t.Helper()
	info, err := os.Lstat(path)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode() != mode || !info.ModTime().Equal(mtime) {
		t.Errorf("%s has %v and %v, want %v and %v", path, info.Mode(), info.ModTime(), mode, mtime)
	}
}

// wantTree checks the files and the empty folders below dir.
func wantTree(t *testing.T, dir, want string) {
	t.Helper()
	var got []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			got = append(got, path)
		} else if entries, _ := os.ReadDir(filepath.Join(dir, path)); len(entries) == 0 {
			got = append(got, path+"/")
		}
		return err
	})
	if slices.Sort(got); err != nil || strings.Join(got, " ") != want {
		t.Errorf("%s holds %q (%v), want %q", dir, got, err, want)
	}
}

// runLine runs a command whose arguments contain no spaces. The command has to succeed.
func runLine(t *testing.T, line string) (stdout, stderr string) {
	t.Helper()
	return clitest.MustRun(t, strings.Fields(line)...)
}

// wantRefused checks the exit status and the message of a command that fails.
func wantRefused(t *testing.T, line string, want int, message string) {
	t.Helper()
	if status, _, errs := clitest.Run(t, strings.Fields(line)...); status != want || !strings.Contains(errs, message) {
		t.Errorf("foci %s: status %d: %s; want status %d and %q", line, status, errs, want, message)
	}
}

// wantKeys checks the keys that foci ls prints for the given arguments.
func wantKeys(t *testing.T, args, want string) {
	t.Helper()
	out, _ := runLine(t, "ls --json "+args)
	var got []string
	for line := range strings.Lines(out) {
		var l struct{ Key string }
		if err := json.Unmarshal([]byte(line), &l); err != nil {
			t.Fatal(err)
		}
		got = append(got, l.Key)
	}
	if strings.Join(got, " ") != want {
		t.Errorf("foci ls %s lists %q, want %q", args, got, want)
	}
}

func wantStat(t *testing.T, key, want string) {
	t.Helper()
	if out, _ := clitest.MustRun(t, "stat", "--json", key); !strings.Contains(out, want) {
		t.Errorf("foci stat %s prints %s, want %s", key, out, want)
	}
}

// wantCounts runs a cp or sync and checks its summary, apart from the bytes and the duration.
func wantCounts(t *testing.T, line string, want transfer.Summary) {
	t.Helper()
	out, errs := runLine(t, line+" --json")
	var got transfer.Summary
	err := json.Unmarshal([]byte(out[strings.LastIndexByte(out, '{'):]), &got)
	if got.Bytes, got.Took = 0, 0; err != nil || got != want {
		t.Errorf("foci %s: %+v (%v), want %+v\n%s", line, got, err, want, errs)
	}
}

func TestCopyCommands(t *testing.T) {
	for name, test := range map[string]func(*testing.T){
		"content type": testContentType, "attributes": testAttributes, "bad attributes": testBadAttributes,
		"markers": testFolderMarkers, "empty folders": testEmptyFolders, "sources": testSeveralSources,
		"filtered copies": testFilteredCopies, "filtered listings": testFilteredListings, "new bucket": testNewBucketNotice,
		"private files": testPrivateFiles, "restrictive modes": testRestrictiveModes,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			clitest.StartServers(t, 1)
			t.Chdir(t.TempDir())
			test(t)
		})
	}
}

func testContentType(t *testing.T) {
	makeFiles(t, "d/a.HTML", "d/plain")
	const page = `"content_type":"text/html","metadata":{"mode":"100644","mtime":"1700000000.1234567"}`
	for _, c := range []struct{ command, key, want string }{
		{"cp -r d foci://types/cp", "types/cp/a.HTML", page},
		{"sync d foci://types/sync", "types/sync/a.HTML", page},
		{"cp -r foci://types/cp foci://types2/cp", "types2/cp/a.HTML", page},
		{"sync foci://types/cp foci://types2/sync", "types2/sync/a.HTML", page},
		{"cp d/a.HTML foci://types/a.css", "types/a.css", page},
		{"cp d/plain foci://types/b.html", "types/b.html", page},
		{"cp - foci://types/piped.css", "types/piped.css", `"content_type":"text/css"`},
		{"cp d/a.HTML foci://types/own --content-type a/b --meta mode=600", "types/own", `"content_type":"a/b","metadata":{"mode":"600","mtime"`},
		{"cp d/a.HTML foci://types/bare --meta k=v --no-preserve", "types/bare", `"content_type":"text/html","metadata":{"k":"v"}`},
	} {
		runLine(t, c.command)
		wantStat(t, c.key, c.want)
	}
	if out, _ := runLine(t, "stat types/cp/plain"); strings.Contains(out, "content-type") {
		t.Errorf("a file without an extension has a type:\n%s", out)
	}
}

func testAttributes(t *testing.T) {
	makeFiles(t, "d/", "old")
	writeWith(t, "d/run", []byte("x"), 0o741, fileTime)
	runLine(t, "sync d foci://attrs")
	for path, line := range map[string]string{
		"cp/run": "cp -r foci://attrs cp", "sync/run": "sync foci://attrs sync", "one": "cp foci://attrs/run one", "old": "cp foci://attrs/run old",
	} {
		runLine(t, line)
		wantAttributes(t, path, 0o741, fileTime)
	}
	runLine(t, "cp foci://attrs/run bare --no-preserve")
	if info, err := os.Stat("bare"); err != nil || info.Mode()&0o111 != 0 || info.ModTime().Equal(fileTime) {
		t.Errorf("--no-preserve restored attributes: %v, %v", info, err)
	}
	runLine(t, "cp foci://attrs/run "+os.DevNull)

	later := fileTime.Add(time.Hour)
	writeWith(t, "d/run", []byte("x"), 0o600, later)
	for _, line := range []string{"sync d foci://attrs", "sync foci://attrs sync"} {
		wantCounts(t, line+" --no-preserve", transfer.Summary{Same: 1})
		if out, _ := runLine(t, line+" --dry-run"); !strings.HasPrefix(out, "update ") {
			t.Errorf("foci %s --dry-run prints %q", line, out)
		}
		wantCounts(t, line, transfer.Summary{Same: 1, Updated: 1})
		wantCounts(t, line, transfer.Summary{Same: 1})
	}
	wantAttributes(t, "sync/run", 0o600, later)

	runLine(t, "append attrs/run old")
	runLine(t, "cp foci://attrs/run foci://attrs/flat")
	runLine(t, "cp -r foci://attrs grown")
	for _, path := range []string{"grown/run", "grown/flat"} {
		if info, err := os.Stat(path); err != nil || !info.ModTime().After(later) {
			t.Errorf("%s has the time from before the append: %v", path, err)
		}
	}
}

func testBadAttributes(t *testing.T) {
	makeFiles(t, "f")
	runLine(t, "put badattrs/setuid f --meta mode=106755 --meta mtime=5")
	runLine(t, "put badattrs/link f --meta mode=120777 --meta mtime=soon")
	_, errs := runLine(t, "cp -r foci://badattrs out")
	wantAttributes(t, "out/setuid", 0o755, time.Unix(5, 0))
	if !strings.Contains(errs, `mtime="soon"`) || !strings.Contains(errs, `mode="120777"`) {
		t.Errorf("the warning is %q", errs)
	}
	if info, err := os.Lstat("out/link"); err != nil || info.Mode()&^0o666 != 0 || info.Size() != 1 {
		t.Errorf("the file with invalid metadata: %v, %v", info, err)
	}
	wantCounts(t, "sync foci://badattrs out", transfer.Summary{Same: 2})
}

func testFolderMarkers(t *testing.T) {
	makeFiles(t, "f", "outside/", "jail/in/")
	for _, key := range []string{"p/", "p/d/", "p/d/f", "p/empty/", "bad/../up/", "bad//", "bad/link/x/", "bad/ok/"} {
		runLine(t, "put markers/"+key)
	}
	wantCounts(t, "cp -r foci://markers/p cp", transfer.Summary{Files: 1, Folders: 2})
	wantCounts(t, "sync foci://markers/p sync", transfer.Summary{Files: 1, Folders: 2})
	wantCounts(t, "sync foci://markers/p sync --delete --empty-folders", transfer.Summary{Same: 1})
	wantTree(t, "cp", "d/f empty/")
	wantCounts(t, "sync sync foci://markers/p --delete", transfer.Summary{Same: 1})
	wantKeys(t, "-r markers/p/", "p/ p/d/ p/d/f p/empty/")
	wantRefused(t, "cp foci://markers/p/d/ one", command.StatusUsage, "use -r")

	runLine(t, "sync foci://markers/p foci://markers2")
	runLine(t, "put markers/unmarked/d/f")
	runLine(t, "sync foci://markers/p foci://markers/marked")
	runLine(t, "sync foci://markers/unmarked foci://markers/marked --delete")
	wantKeys(t, "-r markers/marked/", "marked/ marked/d/ marked/d/f")
	runLine(t, "bucket create markers3")
	runLine(t, "mv -r markers/p markers3")
	wantKeys(t, "-r markers2", "d/ d/f empty/")
	wantKeys(t, "-r markers3", "d/ d/f empty/")
	wantRefused(t, "ls markers/p/", command.StatusNotFound, "no object")

	runLine(t, "put markers/bad/full/ f")
	if err := os.Symlink("../../outside", "jail/in/link"); err != nil {
		t.Fatal(err)
	}
	for _, cmd := range []string{"cp -r", "sync"} {
		wantRefused(t, cmd+" foci://markers/bad jail/in", command.StatusFailed, "the object has content")
		wantTree(t, "jail", "in/link in/ok/")
		wantTree(t, "outside", "./")
	}
}

func testEmptyFolders(t *testing.T) {
	makeFiles(t, "d/a/f", "d/b/c/", "back/x/y/", "back/x/f", "back/keep/f.log", "back/a/")
	runLine(t, "cp -r d foci://folders/without")
	wantKeys(t, "-r folders/without/", "without/a/f")
	runLine(t, "cp -r d foci://folders/cp --empty-folders")
	wantKeys(t, "-r folders/cp/", "cp/a/f cp/b/c/")
	wantCounts(t, "sync d foci://folders/s --empty-folders", transfer.Summary{Files: 1, Folders: 1})
	wantCounts(t, "sync d foci://folders/s --empty-folders --delete", transfer.Summary{Same: 1})
	runLine(t, "sync foci://folders/s back --delete --exclude *.log")
	wantTree(t, "back", "a/f b/c/ keep/f.log x/y/")
	runLine(t, "sync foci://folders/s back --delete --exclude *.log --empty-folders")
	wantTree(t, "back", "a/f b/c/ keep/f.log")
	if err := os.RemoveAll("d/b"); err != nil {
		t.Fatal(err)
	}
	wantCounts(t, "sync d foci://folders/s --delete", transfer.Summary{Same: 1, Removed: 1})
}

func testSeveralSources(t *testing.T) {
	makeFiles(t, "a", "b", "d/a", "d/e/f", "skip/g")
	runLine(t, "cp -r a b d/ skip foci://several/p --exclude /skip")
	wantKeys(t, "-r several", "p/a p/b p/d/a p/d/e/f")
	runLine(t, "cp foci://several/p/a foci://several/p/d/e/f new/two")
	runLine(t, "cp foci://several/p/b new/one/")
	runLine(t, "cp -r foci://several/p/b foci://several/p/d new/mixed")
	wantTree(t, "new", "mixed/b mixed/d/a mixed/d/e/f one/b two/a two/f")
	runLine(t, "cp foci://several/p/a b foci://several/q")
	wantKeys(t, "several/q/", "q/a q/b")

	wantRefused(t, "cp b a d/a foci://several/none", command.StatusUsage, "would both be copied to foci://several/none/a")
	wantRefused(t, "cp foci://several/p/a foci://several/q/a none", command.StatusUsage, "would both be copied")
	wantRefused(t, "cp a d foci://several/none", command.StatusUsage, "use -r")
	wantRefused(t, "cp a missing foci://several/none", command.StatusFailed, "missing")
	wantRefused(t, "cp a - foci://several/none", command.StatusUsage, "several sources")
	wantRefused(t, "cp foci://several/p/a foci://several/p/b a", command.StatusUsage, "not a folder")
	wantRefused(t, "cp foci://several/missing none/", command.StatusNotFound, "no such object")
	wantRefused(t, "ls several/none", command.StatusNotFound, "no object")
	if _, err := os.Stat("none"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a failed copy created its target: %v", err)
	}
	wantRefused(t, "cp foci://several/missing foci://several/p/a partly", command.StatusFailed, "several/missing")
	wantTree(t, "partly", "a")
}

func testFilteredCopies(t *testing.T) {
	makeFiles(t, "d/a.txt", "d/a.log", "d/sub/b.txt", "d/tmp/c.txt", "x/extra.txt", "x/own.log", "x/a.log", "x/tmp/own.txt")
	const filter = " --include *.txt --exclude tmp"
	runLine(t, "cp -r d foci://filters/cp"+filter)
	wantKeys(t, "-r filters/cp", "cp/a.txt cp/sub/b.txt")
	runLine(t, "cp -r d foci://filters/all")
	runLine(t, "cp -r foci://filters/all down"+filter)
	wantTree(t, "down", "a.txt sub/b.txt")
	runLine(t, "cp -r x foci://filters-up")
	runLine(t, "cp -r x foci://filters-within")
	const want = "a.log a.txt own.log sub/b.txt tmp/own.txt"
	for _, sides := range []string{"d foci://filters-up", "foci://filters/all foci://filters-within", "foci://filters/all x"} {
		wantCounts(t, "sync --delete "+sides+filter, transfer.Summary{Files: 2, Removed: 1})
	}
	wantKeys(t, "-r filters-up", want)
	wantKeys(t, "-r filters-within", want)
	wantTree(t, "x", want)
	for _, cmd := range []string{"cp -r d foci://filters", "sync d foci://filters", "ls filters", "rm -r --yes filters"} {
		wantRefused(t, cmd+" --exclude [a", command.StatusUsage, "not a valid pattern")
	}
	wantRefused(t, "cp - foci://filters/x --include a", command.StatusUsage, "standard input")
}

func testFilteredListings(t *testing.T) {
	runLine(t, "bucket create listings")
	runLine(t, "bucket set listings --versioning enabled")
	makeFiles(t, "d/a.log", "d/b.txt", "d/keep/c.log", "d/sub/d.log")
	runLine(t, "cp -r d foci://listings/p")
	wantKeys(t, "-r listings --include *.log --exclude keep", "p/a.log p/sub/d.log")
	wantKeys(t, "-r listings/p --include /*.log", "p/a.log")
	wantKeys(t, "listings/p/ --include *.txt --exclude keep", "p/b.txt p/sub/")
	wantKeys(t, "-r listings --exclude a.log --limit 2", "p/b.txt p/keep/c.log")
	wantRefused(t, "ls -r listings --include *.jpg", command.StatusNotFound, "is selected")
	wantRefused(t, "ls --include a", command.StatusUsage, "name a BUCKET")
	wantRefused(t, "rm listings/p/a.log --exclude a.log", command.StatusUsage, "add -r")
	wantRefused(t, "rm -r --yes listings --include *.jpg", command.StatusNotFound, "is selected")
	runLine(t, "rm -r --yes listings/p --include *.log --exclude /keep")
	wantKeys(t, "-r listings", "p/b.txt p/keep/c.log")
	wantKeys(t, "-r --versions listings --include a.*", "p/a.log p/a.log")
	wantKeys(t, "-r --versions listings --exclude a.* --limit 1", "p/b.txt")
	runLine(t, "rm -r --yes --versions listings/p --exclude keep --exclude a.log")
	wantKeys(t, "-r --versions listings", "p/a.log p/a.log p/keep/c.log")
}

func testNewBucketNotice(t *testing.T) {
	makeFiles(t, "d/f", "empty/")
	runLine(t, "bucket create notice-made")
	for _, c := range []struct{ line, created string }{
		{"put notice-put/a d/f", "notice-put"},
		{"put notice-put/a d/f", ""},
		{"put notice-made/a d/f", ""},
		{"append notice-append/a d/f", "notice-append"},
		{"cp -r empty foci://notice-cp", ""},
		{"cp -r d foci://notice-cp", "notice-cp"},
		{"sync d foci://notice-sync --dry-run", ""},
		{"sync d foci://notice-sync --json", "notice-sync"},
		{"mv notice-cp/f notice-put/f", ""},
	} {
		out, errs := runLine(t, c.line)
		if strings.Contains(out, "created") || (errs == "") != (c.created == "") || errs != "" && !strings.Contains(errs, "created bucket "+c.created+",") {
			t.Errorf("foci %s prints %q and %q", c.line, out, errs)
		}
	}
}
