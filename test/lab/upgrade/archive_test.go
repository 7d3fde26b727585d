package upgrade

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/foci-store/foci/internal/node/identity"
)

// This file reads and writes archives. An archive is a tar file, compressed with Zstandard, with these entries:
//
//	expected.json         the data that the release has stored, as a recordedData or a recordedRecovery
//	features.json         a featureData, from 0.6.0 on
//	repository/           a repository with two backups, from 0.6.0 on
//	encrypted/            an encrypted repository with two backups, from 0.9.0 on
//	backup/               the release's backup, if the release has backups
//	CLUSTER/remotes.json  the addresses at which the nodes ran
//	CLUSTER/keys/         the cluster key, the master key and any recovery key
//	CLUSTER/nodes/NAME/   the directory of each node, without foci.toml
//	CLUSTER/disks/N/      each disk of a server with a list of disks

const (
	expectedFile  = "expected.json"
	featuresFile  = "features.json"
	repositoryDir = "repository"
	encryptedDir  = "encrypted"
	backupDir     = "backup"
	mainCluster   = "main"
	siteCluster   = "site" // siteCluster is the destination of mirrors.

	// maxArchive limits the size of an archive, which stays in the repository forever.
	maxArchive = 1 << 20
	// archiveWindow exceeds the size of a node's directory, so that the replicas compress to almost nothing.
	archiveWindow = 64 << 20
)

// archiveWriter builds an archive in memory.
type archiveWriter struct {
	t          *testing.T
	compressed bytes.Buffer
	zstd       *zstd.Encoder
	tar        *tar.Writer
}

func newArchiveWriter(t *testing.T) *archiveWriter {
	w := &archiveWriter{t: t}
	var err error
	w.zstd, err = zstd.NewWriter(&w.compressed, zstd.WithWindowSize(archiveWindow), zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	must(t, err)
	w.tar = tar.NewWriter(w.zstd)
	return w
}

func (w *archiveWriter) addFile(name string, content []byte) {
	must(w.t, w.tar.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))}))
	_, err := w.tar.Write(content)
	must(w.t, err)
}

func (w *archiveWriter) addJSON(name string, value any) {
	text, err := json.MarshalIndent(value, "", "\t")
	must(w.t, err)
	w.addFile(name, text)
}

// addDir adds a directory under the given name. It omits the files whose paths in that directory match a pattern.
func (w *archiveWriter) addDir(name, dir string, omitted ...string) {
	must(w.t, fs.WalkDir(os.DirFS(dir), ".", func(file string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.IsDir() {
			return w.tar.WriteHeader(&tar.Header{Name: path.Join(name, file) + "/", Mode: 0o700})
		}
		for _, pattern := range omitted {
			if matches, err := path.Match(pattern, file); matches || err != nil {
				return err
			}
		}
		content, err := os.ReadFile(filepath.Join(dir, file))
		if err == nil {
			w.addFile(path.Join(name, file), content)
		}
		return err
	}))
}

// addCluster adds a cluster whose nodes have ended. It omits the credentials, which expire, and foci.toml, which has absolute paths.
func (w *archiveWriter) addCluster(name string, c *cluster) {
	w.addJSON(name+"/remotes.json", c.Remotes())
	w.addDir(name+"/keys", c.keys, "*.credential", "unused.json")
	for _, n := range c.Nodes {
		w.addDir(name+"/nodes/"+filepath.Base(n.Dir), n.Dir, "foci.toml")
		for i, disk := range n.Args {
			w.addDir(fmt.Sprint(name, "/disks/", i), disk)
		}
	}
}

// save writes the archive to a file, unless the test has failed.
func (w *archiveWriter) save(file string) {
	must(w.t, errors.Join(w.tar.Close(), w.zstd.Close()))
	if size := w.compressed.Len(); size > maxArchive {
		w.t.Errorf("the archive has %d bytes, and the limit is %d; store less content that does not compress", size, maxArchive)
	}
	if w.t.Failed() {
		w.t.FailNow()
	}
	must(w.t, os.WriteFile(file, w.compressed.Bytes(), 0o644))
}

// archive is an archive that has been extracted for one test.
type archive struct {
	t   *testing.T
	has features // has is the features of the release that has written the data.
	dir string
	// isRepetition reports that a comparison is enough; see [repetitions].
	isRepetition bool
}

// extract extracts an archive. It skips the entries whose names start with one of the prefixes in unused.
func extract(t *testing.T, file string, unused ...string) *archive {
	f, err := os.Open(file)
	must(t, err)
	defer f.Close()
	plain, err := zstd.NewReader(f, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false))
	must(t, err)
	defer plain.Close()
	a, entries := &archive{t: t, has: featuresOfArchive(file), dir: t.TempDir()}, tar.NewReader(plain)
	a.isRepetition = !exhaustive() && slices.Contains(repetitions, archiveName(file))
	for {
		h, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return a
		}
		must(t, err)
		if !slices.ContainsFunc(unused, func(prefix string) bool { return strings.HasPrefix(h.Name, prefix) }) {
			must(t, extractEntry(a.path(h.Name), h, entries))
		}
	}
}

func extractEntry(target string, h *tar.Header, content io.Reader) error {
	if h.Typeflag == tar.TypeDir {
		return os.MkdirAll(target, 0o700)
	}
	if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(target, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}

func (a *archive) path(name string) string { return filepath.Join(a.dir, filepath.FromSlash(name)) }

// holds reports whether the archive has an entry.
func (a *archive) holds(name string) bool {
	_, err := os.Stat(a.path(name))
	return err == nil
}

func (a *archive) readJSON(name string, value any) {
	text, err := os.ReadFile(a.path(name))
	must(a.t, err)
	must(a.t, json.Unmarshal(text, value))
}

func (a *archive) remotes(name string) (remotes []string) {
	a.readJSON(name+"/remotes.json", &remotes)
	return remotes
}

// startEmpty starts a new cluster with the recorded keys, for the restore of a backup. The cluster has one node,
// because a backup's format does not depend on the cluster that restores it.
func (a *archive) startEmpty(current string) *cluster {
	c := newCluster(a.t, current, a.has, a.path(mainCluster+"/keys"), 1)
	c.restored = true
	c.start(current)
	return c
}

// cluster prepares a cluster with the recorded directories, and does not start the nodes.
//
// The nodes get newly reserved ports, because the recorded ports may belong to another test or program. The function
// therefore replaces the addresses in the nodes' own files, in the keepers' logs and in the disks' copies of the layout.
func (a *archive) cluster(name, current string) *cluster {
	var c *cluster
	if a.holds(name + "/disks") {
		c = newServer(a.t, a.path(name+"/keys"))
		c.writeCredential(current)
	} else {
		c = newCluster(a.t, current, a.has, a.path(name+"/keys"), len(a.remotes(name)))
	}
	var pairs []string // All reserved ports have five digits, so the replacement changes no length.
	for i, recorded := range a.remotes(name) {
		pairs = append(pairs, strings.TrimSuffix(recorded, ":2"), strings.TrimSuffix(c.Remotes()[i], ":2"))
	}
	addresses := strings.NewReplacer(pairs...)
	for _, n := range c.Nodes {
		recorded := a.path(fmt.Sprint(name, "/nodes/", filepath.Base(n.Dir)))
		replaceInFiles(a.t, recorded, addresses)
		replaceInKeeper(a.t, filepath.Join(recorded, "keeper"), addresses)
		for i, disk := range n.Args {
			must(a.t, os.CopyFS(disk, os.DirFS(a.path(fmt.Sprint(name, "/disks/", i)))))
			replaceInLayoutCopy(a.t, filepath.Join(disk, identity.CopyFile), addresses)
		}
		if !c.isServer() { // A server's foci.toml is outside its directory.
			must(a.t, os.Rename(filepath.Join(n.Dir, "foci.toml"), filepath.Join(recorded, "foci.toml")))
		}
		must(a.t, os.RemoveAll(n.Dir))
		must(a.t, os.Rename(recorded, n.Dir))
	}
	return c
}

// replaceInFiles replaces text in the files of a directory, but not in its subdirectories.
func replaceInFiles(t *testing.T, dir string, r *strings.Replacer) {
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		if e.IsDir() {
			continue
		}
		file := filepath.Join(dir, e.Name())
		text, err := os.ReadFile(file)
		must(t, err)
		must(t, os.WriteFile(file, []byte(r.Replace(string(text))), 0o600))
	}
}

// replaceInLayoutCopy replaces text in a disk's copy of the layout, and updates the checksum in the first line.
func replaceInLayoutCopy(t *testing.T, file string, r *strings.Replacer) {
	text, err := os.ReadFile(file)
	must(t, err)
	_, body, _ := strings.Cut(r.Replace(string(text)), "\n")
	must(t, os.WriteFile(file, fmt.Appendf(nil, "foci-layout-copy:1:%x\n%s", sha256.Sum256([]byte(body)), body), 0o600))
}

// replaceInKeeper replaces text in the values of a keeper's database, if the node has a keeper. The next change of the
// layout would otherwise bring back the recorded addresses.
func replaceInKeeper(t *testing.T, dir string, r *strings.Replacer) {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return
	}
	db, err := pebble.Open(dir, &pebble.Options{ErrorIfNotExists: true, Logger: quietLogger{pebble.DefaultLogger}})
	must(t, err)
	values, err := db.NewIter(nil)
	must(t, err)
	for values.First(); values.Valid(); values.Next() {
		must(t, db.Set(values.Key(), []byte(r.Replace(string(values.Value()))), pebble.NoSync))
	}
	must(t, errors.Join(values.Close(), db.Close()))
}

// quietLogger drops Pebble's informational messages.
type quietLogger struct{ pebble.Logger }

func (quietLogger) Infof(string, ...any) {}
