package cli_test

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

var (
	oneCopied    = transfer.Summary{Files: 1}
	oneUnchanged = transfer.Summary{Same: 1}
)

// endingIn returns content of the given size that differs from other such content only in its last byte.
func endingIn(last byte, size int) []byte { return append(make([]byte, size-1), last) }

func wantContent(t *testing.T, path string, want []byte) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s has other content: %v", path, err)
	}
}

// A sync neither copies equal content nor skips other content of the same size, however the object was
// stored. Like an upload of an earlier release, foci put records no modification time.
func TestSyncComparesEveryKindOfObject(t *testing.T) {
	testmain.Slow(t)
	const large = foci.MaxPayload + 1
	for _, k := range []struct {
		name, how string
		size      int
	}{
		{"small", "put", 9},
		{"large", "put", large},
		{"small-encrypted", "put --encrypt", 9},
		{"large-encrypted", "put --encrypt", large},
		{"small-multipart", "parts", 9},
		{"small-appended", "append", 9},
		{"large-appended", "append", large},
		{"large-versioned", "put", large},
	} {
		bubble.Run(t, k.name, func(t *testing.T) { testSyncOfKind(t, startSession(t, 1), k.name, k.how, k.size) })
	}
	bubble.Run(t, "checksum", testSyncChecksum)
	bubble.Run(t, "metadata update", func(t *testing.T) { testMetadataUpdate(t, startSession(t, 1)) })
	bubble.Run(t, "object lock", testSyncWithObjectLock)
}

// startSession starts a cluster of n nodes for the test's commands, and returns a session on that cluster.
func startSession(t *testing.T, n int) *client.Session {
	t.Helper()
	return clitest.StartServers(t, n).Client().Session(client.SessionOptions{})
}

// A bucket with erasure coding stores medium files as chunks, so its listing has no hash of their content. A sync must
// treat such files as large, or every sync would download them all.
func TestSyncOfCodedBucket(t *testing.T) {
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		s := startSession(t, 3)
		t.Chdir(t.TempDir())
		makeFiles(t, "up/", "down/")
		runLine(t, "bucket create coded --erasure 2+1 --yes")
		content, other := endingIn('a', record.MinCoded+1), endingIn('b', record.MinCoded+1)
		storeAs(t, s, "put", foci.Name{Bucket: "coded", Key: "s/f"}, content)
		writeWith(t, "down/f", content, 0o644, fileTime)
		wantCounts(t, "sync foci://coded/s down", oneUnchanged)
		wantCounts(t, "sync foci://coded/s foci://coded/t", oneCopied)
		wantEvidence(t, s, "coded")

		// Change the content but not the size or time, so that only a sync that compares the content notices the change.
		writeWith(t, "up/f", content, 0o644, fileTime)
		writeWith(t, "up/small", content[1:], 0o644, fileTime)
		wantCounts(t, "sync up foci://coded/u", transfer.Summary{Files: 2})
		writeWith(t, "up/f", other, 0o644, fileTime)
		writeWith(t, "up/small", other[1:], 0o644, fileTime)
		wantCounts(t, "sync up foci://coded/u", transfer.Summary{Files: 1, Same: 1})
		wantCounts(t, "sync --checksum up foci://coded/u", transfer.Summary{Files: 1, Same: 1})
		wantCounts(t, "sync --checksum up foci://coded/u", transfer.Summary{Same: 2})
	})
}

func testSyncOfKind(t *testing.T, s *client.Session, bucket, how string, size int) {
	t.Chdir(t.TempDir())
	makeFiles(t, "up/", "down/")
	if strings.HasSuffix(bucket, "versioned") {
		runLine(t, "bucket create "+bucket)
		runLine(t, "bucket set --versioning enabled "+bucket)
	}
	content, other := endingIn('a', size), endingIn('b', size)
	storeAs(t, s, how, foci.Name{Bucket: bucket, Key: "s/f"}, content)
	storeAs(t, s, how, foci.Name{Bucket: bucket, Key: "t/f"}, content)
	writeWith(t, "up/f", content, 0o644, time.Now().Add(time.Hour))
	writeWith(t, "down/f", content, 0o644, fileTime)
	source, target := "foci://"+bucket+"/s", "foci://"+bucket+"/t"
	for _, sides := range []string{source + " down", source + " " + target} {
		wantCounts(t, "sync "+sides, oneUnchanged)
		wantCounts(t, "sync "+sides, oneUnchanged)
	}
	if size > foci.MaxPayload && how != "append" {
		wantEvidence(t, s, bucket)
	}

	// The target is damaged after the source was written.
	writeWith(t, "down/f", other, 0o644, time.Now().Add(time.Hour))
	storeAs(t, s, how, foci.Name{Bucket: bucket, Key: "t/f"}, other)
	for _, sides := range []string{source + " down", source + " " + target} {
		wantCounts(t, "sync "+sides, oneCopied)
		wantCounts(t, "sync "+sides, oneUnchanged)
	}
	wantContent(t, "down/f", content)

	wantCounts(t, "sync up "+source, oneUnchanged)
	if size > foci.MaxPayload && how != "append" {
		wantStat(t, bucket+"/s/f", `"mtime"`)
	}
	if strings.HasSuffix(bucket, "versioned") {
		wantKeys(t, "--versions "+bucket+"/s/", "s/f")
	}
	writeWith(t, "up/f", other, 0o644, fileTime) // The changed file is older than the object.
	wantCounts(t, "sync up "+source, oneCopied)
	wantCounts(t, "sync up "+source, oneUnchanged)
}

// Object lock forbids new metadata, which must neither fail a sync nor add a version.
func testSyncWithObjectLock(t *testing.T) {
	clitest.StartServers(t, 1)
	t.Chdir(t.TempDir())
	makeFiles(t, "up/f")
	runLine(t, "bucket create locked --object-lock")
	runLine(t, "sync up foci://locked")
	writeWith(t, "up/f", []byte("up/f"), 0o600, fileTime)
	if out, errs := runLine(t, "sync up foci://locked"); !strings.Contains(out, "1 unchanged") || !strings.Contains(errs, "object lock prevents") {
		t.Errorf("the sync prints %q and %q", out, errs)
	}
	wantKeys(t, "--versions locked", "f")
}

// wantEvidence checks that the next sync of a large object will not have to read its content.
func wantEvidence(t *testing.T, s *client.Session, bucket string) {
	t.Helper()
	source, err := s.Stat(t.Context(), foci.Name{Bucket: bucket, Key: "s/f"})
	if err != nil {
		t.Fatal(err)
	}
	wantAttributes(t, "down/f", 0o644, time.Unix(0, source.Written.Time))
	target, err := s.Stat(t.Context(), foci.Name{Bucket: bucket, Key: "t/f"})
	if err != nil || objmeta.Of(&target).CopyOf != source.Written.String() {
		t.Errorf("the target is not marked as a copy: %s, %v", target.Meta, err)
	}
}

// storeAs writes an object in parts, with appends, or with the given command.
func storeAs(t *testing.T, s *client.Session, how string, n foci.Name, content []byte) {
	t.Helper()
	switch how {
	case "parts":
		u, err := s.Upload(n)
		if err != nil {
			t.Fatal(err)
		}
		var parts []client.Part
		for i, b := range [][]byte{content[:4], content[4:]} {
			p, err := u.Part(t.Context(), i+1, bytes.NewReader(b), int64(len(b)))
			if err != nil {
				t.Fatal(err)
			}
			parts = append(parts, p)
		}
		if _, err := u.Complete(t.Context(), parts, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	case "append":
		storeAs(t, s, "put", n, content[:len(content)-4])
		clitest.WriteFile(t, "input", content[len(content)-4:])
		runLine(t, "append "+n.String()+" input")
	default:
		clitest.WriteFile(t, "input", content)
		runLine(t, how+" "+n.String()+" input")
	}
}

// Only --checksum and --at notice a large file that has changed but kept its size and time.
func testSyncChecksum(t *testing.T) {
	clitest.StartServers(t, 1)
	t.Chdir(t.TempDir())
	makeFiles(t, "up/")
	runLine(t, "bucket create checksum")
	runLine(t, "bucket set checksum --versioning enabled")
	first, second := endingIn('a', foci.MaxPayload+1), endingIn('b', foci.MaxPayload+1)
	writeWith(t, "up/f", first, 0o644, fileTime)
	runLine(t, "sync up foci://checksum")
	bubble.Sleep(time.Second) // The writes of different commands are ordered only by their times.
	firstID, _ := runLine(t, "put checksum/marker")
	bubble.Sleep(time.Second)
	runLine(t, "rm checksum/marker")
	runLine(t, "sync foci://checksum down")
	runLine(t, "sync foci://checksum foci://checksum-copy")
	writeWith(t, "up/f", second, 0o644, fileTime)
	for _, sides := range []string{"up foci://checksum", "foci://checksum down"} {
		wantCounts(t, "sync "+sides, oneUnchanged)
		wantCounts(t, "sync --checksum "+sides, oneCopied)
		wantCounts(t, "sync --checksum "+sides, oneUnchanged)
	}
	wantContent(t, "down/f", second)
	wantCounts(t, "sync foci://checksum foci://checksum-copy", oneCopied)
	wantCounts(t, "sync --checksum foci://checksum foci://checksum-copy", oneUnchanged)
	wantCounts(t, "sync foci://checksum down --include f --at "+firstID, oneCopied)
	wantContent(t, "down/f", first)

	// Appends of equal size to a source and to its marked copy make them differ.
	for bucket, last := range map[string]string{"checksum": "x", "checksum-copy": "y"} {
		clitest.WriteFile(t, "input", []byte(last))
		runLine(t, "append "+bucket+"/f input")
	}
	wantCounts(t, "sync foci://checksum foci://checksum-copy", oneCopied)

	writeWith(t, "up/f", append(second, 'x'), 0o644, fileTime)
	wantCounts(t, "sync up foci://checksum", oneUnchanged)
}
