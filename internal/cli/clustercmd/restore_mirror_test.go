package clustercmd_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
)

func TestRestoredObjectKeepsANewerCopy(t *testing.T) {
	for _, c := range []struct {
		name            string
		isS3, versioned bool
	}{{"foci", false, false}, {"s3", true, false}, {"s3 with a versioned source", true, true}} {
		t.Run(c.name, func(t *testing.T) {
			testmain.Slow(t)
			t.Parallel()
			bubble.Test(t, func(t *testing.T) { testNewerCopy(t, c.isS3, c.versioned) })
		})
	}
}

func testNewerCopy(t *testing.T, isS3, versioned bool) {
	site := testserver.Start(t, testserver.Config{})
	clitest.StartServers(t, 1)
	run := func(line string) {
		t.Helper()
		wantLine(t, true, line, "")
	}
	wantCopies := func(texts map[string]string) {
		t.Helper()
		bubble.Sleep(20 * time.Second)
		for key, text := range texts {
			wantLine(t, true, "get docs/"+key+at(site), "^"+text+"$")
		}
	}
	run("bucket create docs")
	run("bucket create docs" + at(site))
	remove := "rm docs/"
	if versioned {
		run("bucket set docs --versioning enabled")
		remove = "rm --versions --yes docs/"
	}
	if isS3 {
		access, secret := site.Keys()
		file := filepath.Join(t.TempDir(), "store.key")
		clitest.WriteFile(t, file, []byte(access+"\n"+secret))
		run("destination add site-b s3 " + site.S3URL(0) + " --secret " + file + " --ca " + site.S3CA())
	} else {
		run("destination add site-b foci " + site.Addrs[0] + " --secret " + site.Credential())
	}
	run("mirror add docs site-b")
	edited := []string{"fetched", "overwritten", "rewritten"}
	for _, key := range append([]string{"same", "saved-again"}, edited...) {
		putText(t, "docs/"+key, "older")
	}
	repository := t.TempDir()
	run("backups create --plain " + repository)
	for _, key := range edited {
		putText(t, "docs/"+key, "newer")
	}
	putText(t, "docs/saved-again", "older")
	run("mirror wait docs")
	for _, key := range []string{"same", "saved-again", "fetched", "rewritten"} {
		run(remove + key)
	}

	restore := "restore " + repository + " --bucket docs --overwrite"
	run(restore)
	wantCopies(map[string]string{"fetched": "newer", "overwritten": "newer", "rewritten": "newer"})
	wantLine(t, true, "mirror show docs", `(?s)fetched.*newer copy.*foci mirror failback.*foci mirror resync --overwrite`)
	wantLine(t, true, "mirror ls --json", `"failing":3\b`) // A copy with the restored content needs no decision.

	// A later write is no restore, even if it has the restored content.
	for _, text := range []string{"later", "older"} {
		putText(t, "docs/rewritten", text)
		run("jobs retry docs")
		wantCopies(map[string]string{"rewritten": text, "fetched": "newer"})
	}

	run("mirror pause docs")
	run("mirror failback docs")
	run("mirror resume docs")
	run("mirror wait docs")
	wantLine(t, true, "get docs/fetched", "^newer$")

	wantLine(t, true, restore, "mirror docs .*newer copy")
	wantCopies(map[string]string{"overwritten": "newer"})
	run("mirror resync docs --overwrite")
	run("mirror wait docs")
	wantCopies(map[string]string{"overwritten": "older"})

	// The permission does not cover a later restore.
	putText(t, "docs/overwritten", "final")
	run("mirror wait docs")
	run(restore)
	wantCopies(map[string]string{"overwritten": "final"})
}
