package s3clients

import (
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/process"
)

// writeImage writes an image with one layer in skopeo's dir format. It returns the layer's digest in hexadecimal.
func (a *app) writeImage(dir string, layer []byte) string {
	blob := func(mediaType string, content []byte) string {
		digest := sha256.Sum256(content)
		a.write(fmt.Sprintf("%s/%x", dir, digest), string(content))
		return fmt.Sprintf(`{"mediaType":"application/vnd.oci.image.%s","digest":"sha256:%x","size":%d}`, mediaType, digest, len(content))
	}
	digest := fmt.Sprintf("%x", sha256.Sum256(layer))
	config := fmt.Appendf(nil, `{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}`, digest)
	a.write(dir+"/manifest.json", fmt.Sprintf(`{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","config":%s,"layers":[%s]}`,
		blob("config.v1+json", config), blob("layer.v1.tar", layer)))
	a.write(dir+"/version", "Directory Transport Version: 1.1\n")
	return digest
}

// TestAppDockerRegistry pushes two images, deletes one, runs the garbage collector, and pulls the remaining image.
func TestAppDockerRegistry(t *testing.T) {
	a := newApp(t, "registry")
	a.logVersion("docker-registry", "--version")
	a.logVersion("skopeo", "--version")
	addr := testports.Addr(t)
	a.write("registry.yml", a.documented("yaml", "regionendpoint", documentedEndpoint, endpoint)+
		fmt.Sprintf("  delete: {enabled: true}\nversion: 0.1\nhttp: {addr: %q}\n", addr))
	a.start(a.command("docker-registry", "serve", "registry.yml"))
	testwait.True(t, patience, "the registry to listen", func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
	skopeo := func(args ...string) {
		t.Helper()
		// As root, skopeo would keep a cache in /var/lib.
		a.output(a.unprivileged(a.command("skopeo", append([]string{"--insecure-policy"}, args...)...)))
	}
	image := "docker://" + addr + "/team/app:"
	blobKey := func(digest string) string {
		return "docker/registry/v2/blobs/sha256/" + digest[:2] + "/" + digest + "/data"
	}

	// After an upload, the registry uses a multipart copy for a blob of more than 32 MiB.
	kept, deleted := a.writeImage("kept", random(40<<20)), a.writeImage("deleted", random(1000))
	for _, tag := range []string{"kept", "deleted"} {
		skopeo("copy", "--preserve-digests", "--dest-tls-verify=false", "dir:"+tag, image+tag)
	}
	a.wantMultipart(blobKey(kept))
	got, err := a.object(blobKey(deleted))
	same(t, "the small layer", got, random(1000), err)

	skopeo("delete", "--tls-verify=false", image+"deleted")
	a.run("docker-registry", "garbage-collect", "registry.yml")
	_, err = a.object(blobKey(deleted))
	wantCode(t, "reading the collected layer", err, "NoSuchKey")

	skopeo("copy", "--src-tls-verify=false", image+"kept", "dir:back")
	a.run("diff", "-r", "kept", "back")
}

// tlsGateway configures a member that stores nothing and serves HTTPS.
const tlsGateway = `cluster = "test"
role = "client"
seeds = [%q]
[[address]]
addr = "%s:2-0"
[s3]
listen = %q
cert = "%[4]s/s3.pem"
key = "%[4]s/s3.key"
`

// startTLSGateway adds an HTTPS gateway to the cluster, and returns its address. The certificate is in s3.pem.
func (a *app) startTLSGateway() string {
	// Old versions of pgBackRest compare an IP address only with the DNS names of a certificate.
	a.run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "s3.key", "-out", "s3.pem",
		"-subj", "/CN=127.0.0.1", "-addext", "subjectAltName=IP:127.0.0.1,DNS:127.0.0.1")
	addr := testports.Addr(a.t)
	a.write("gateway/foci.toml", fmt.Sprintf(tlsGateway, remote, testports.Addr(a.t), addr, a.dir))
	gateway, err := process.Serve(binary, filepath.Join(a.dir, "gateway/foci.toml"), os.Stderr, patience)
	must(a.t, err)
	a.t.Cleanup(gateway.Kill)
	return addr
}

// TestAppPgBackRest restores a database from a full backup, an incremental backup and the archived log.
func TestAppPgBackRest(t *testing.T) {
	a := newApp(t, "pgbackrest")
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		t.Fatal("the test needs the Debian package postgresql")
	}
	bin := filepath.Dir(found[len(found)-1]) + "/"
	a.logVersion("pgbackrest", "version")
	a.logVersion(bin+"postgres", "--version")
	a.write("pgbackrest.conf", a.documented("ini", "repo1-type=s3",
		"s3.example.org:9000", a.startTLSGateway(), "alice", pair.AccessKey, "SECRET", pair.SecretKey)+
		strings.ReplaceAll(pgBackRestLocal, "DIR", a.dir))
	a.env = append(a.env, "PGDATA="+a.dir+"/data", "PGHOST="+a.dir, "PGDATABASE=postgres",
		"PGBACKREST_CONFIG="+a.dir+"/pgbackrest.conf", "PGBACKREST_STANZA=main")
	run := func(name string, args ...string) string {
		t.Helper()
		return a.output(a.unprivileged(a.command(name, args...))) // PostgreSQL refuses to run as root.
	}
	sql := func(query string) string {
		t.Helper()
		return strings.TrimSpace(run(bin+"psql", "--no-align", "--tuples-only", "--command", query))
	}
	const digest = "select count(*), md5(string_agg(id || note, ',' order by id)) from notes"

	run(bin+"initdb", "--auth", "trust", "--data-checksums", "--no-sync")
	stop := a.startPostgres(bin)
	run("pgbackrest", "stanza-create")
	sql("create table notes as select id, md5(id::text) as note from generate_series(1, 300000) id")
	run("pgbackrest", "backup", "--type=full")
	sql("update notes set note = 'in the incremental backup' where id % 100 = 0")
	run("pgbackrest", "backup", "--type=incr")
	sql("insert into notes values (0, 'only in the archived log')")
	want := sql(digest)
	run("pgbackrest", "check") // This waits until the current log segment is archived.
	stop()

	must(t, os.RemoveAll(a.dir+"/data"))
	run("pgbackrest", "restore")
	stop = a.startPostgres(bin)
	if got := sql(digest); got != want {
		t.Errorf("the restored table has the count and digest %s, want %s", got, want)
	}
	stop()
}

// pgBackRestLocal is appended to the documented settings, and keeps all files in the test's directory. Without compression,
// the table and the log segments are large enough for multipart uploads. Bundles replace a thousand small objects, and
// make the restore read byte ranges.
const pgBackRestLocal = `repo1-storage-ca-file=DIR/s3.pem
repo1-bundle=y
lock-path=DIR/lock
spool-path=DIR/spool
log-level-file=off
compress-type=none
process-max=4
start-fast=y
[main]
pg1-path=DIR/data
pg1-socket-path=DIR
`

// startPostgres starts the server, and waits until it has replayed the archived log. The server listens only on a Unix socket.
func (a *app) startPostgres(bin string) (stop func()) {
	server := a.unprivileged(a.command(bin+"postgres", "-k", a.dir, "--listen_addresses=", "--hot_standby=off",
		"--archive_mode=on", "--archive_command=pgbackrest archive-push %p"))
	server.Cancel = func() error { return server.Process.Signal(syscall.SIGQUIT) } // SIGKILL would leave the children.
	wait := a.start(server)
	testwait.Until(a.t, patience, "PostgreSQL to start", func() error { return a.unprivileged(a.command(bin + "pg_isready")).Run() })
	return func() {
		must(a.t, server.Process.Signal(syscall.SIGINT))
		wait()
	}
}
