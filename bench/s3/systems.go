package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci/test/process"
)

var minioCluster = system{"MinIO", "minio", startMinIO}

// others lists the systems that Foci is compared with, each with the name of its binary.
var others = []system{
	minioCluster,
	{"MinIO-single", "minio", startSingleMinIO},
	{"Garage", "garage", startGarage},
	{"SeaweedFS", "weed", startSeaweedFS},
}

// startFoci returns a function that runs foci up with the given flags. The first node serves S3.
func startFoci(tls bool, flags ...string) func(*server) error {
	return func(s *server) error {
		// XDG_CONFIG_HOME keeps these commands away from the user's CLI contexts. GOMAXPROCS lets each
		// node use all CPUs, like the nodes of the other systems; foci up would give it half of them.
		if err := errors.Join(os.Setenv("XDG_CONFIG_HOME", s.path("config")), os.Setenv("GOMAXPROCS", strconv.Itoa(runtime.NumCPU()))); err != nil {
			return err
		}
		up, err := process.Up(s.binary, s.path("foci"), s.port+1, io.Discard, patience, append([]string{"--s3", s.addr(0), fmt.Sprint("--insecure=", !tls)}, flags...)...)
		if err != nil {
			return err
		}
		s.undo = append(s.undo, func() { _ = up.Stop(patience) }) // Stop kills the process after the timeout
		s.supervisors = append(s.supervisors, up.PID())
		for _, n := range up.Nodes {
			s.pids = append(s.pids, n.PID)
		}
		add := []string{"user", "add", "bench", "--rights", "*=rw,admin", "--json"} // Only an administrator may bypass a retention.
		if tls {
			add = append(add, "--credential", s.path("foci/admin.credential"))
		}
		return s.useKeysFrom(add...)
	}
}

// useKeysFrom runs a foci command that prints an S3 key pair as JSON, and keeps the pair for the client.
func (s *server) useKeysFrom(args ...string) error {
	out, err := s.command("", args...)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), &struct {
		Access *string `json:"access_key"`
		Secret *string `json:"secret_key"`
	}{&s.access, &s.secret})
}

const minioSync = "MINIO_FS_OSYNC=on"

var minioEnv = []string{
	"MINIO_ROOT_USER=" + accessKey, "MINIO_ROOT_PASSWORD=" + secretKey, "MINIO_UPDATE=off", "MINIO_BROWSER=off", minioSync,
	"MINIO_ROOTDRIVE_THRESHOLD_SIZE=1MiB", // otherwise MinIO rejects directories on the root disk
}

// startMinIO starts three nodes with two directories each, which gives three data shards and three
// parity shards. This 2x storage overhead is the highest redundancy that MinIO offers.
func startMinIO(s *server) error { return s.spawnMinIO(nodes, 2*nodes) }

// spawnMinIO starts a cluster with the given numbers of nodes and directories, and further environment variables.
func (s *server) spawnMinIO(nodes, dirs int, settings ...string) (err error) {
	var drives []string
	for i := range dirs {
		drives = append(drives, s.scheme()+s.addr(i%nodes)+s.dataDir(i))
	}
	for i := range nodes {
		env := slices.Concat([]string{"_MINIO_SERVER_LOCAL=" + s.addr(i)}, minioEnv, settings) // otherwise MinIO rejects loopback addresses in a container
		err = errors.Join(err, s.spawn(env, append([]string{"server", "--quiet", "--certs-dir", s.path(certsDir), "--address", s.addr(i)}, drives...)...))
	}
	return err
}

// startSingleMinIO starts one process with four directories. This setup has no traffic between nodes
// and does not survive the loss of a node.
func startSingleMinIO(s *server) error {
	return s.spawn(minioEnv, "server", "--quiet", "--address", s.addr(0), s.path("drive{1...4}"))
}

const garageConfig = `metadata_dir = %q
data_dir = %q
metadata_fsync = true
data_fsync = true
replication_factor = 3
compression_level = "none"
rpc_secret = %q
rpc_bind_addr = %[4]q
rpc_public_addr = %[4]q
[s3_api]
s3_region = %q
api_bind_addr = %q
`

// startGarage starts three nodes in three zones, with three copies.
func startGarage(s *server) error { return s.startGarageWith("meta%d") }

func (s *server) spawnGarage(i int) error {
	return s.spawn([]string{"RUST_LOG=warn"}, "-c", s.path("%d.toml", i), "server")
}

// startGarageWith is like startGarage. metadata is a format string that turns a node's number into its metadata path.
func (s *server) startGarageWith(metadata string) error {
	var steps []string
	for i := range nodes {
		file := s.path("%d.toml", i)
		config := fmt.Appendf(nil, garageConfig, s.path(metadata, i), s.dataDir(i), secretKey, s.addr(nodes+i), region, s.addr(i))
		if s.compresses {
			config = bytes.Replace(config, []byte(`"none"`), []byte("1"), 1) // Level 1 is Garage's default.
		}
		if err := os.WriteFile(file, config, 0o600); err != nil {
			return err
		}
		if err := s.spawnGarage(i); err != nil {
			return err
		}
		node, err := s.command("", "-c", file, "node", "id", "-q")
		if err != nil {
			return err
		}
		id, _, _ := strings.Cut(node, "@")
		steps = append(steps, "node connect "+node, fmt.Sprintf("layout assign -z zone%d -c 100G %s", i, id))
	}
	steps = append(steps, "layout apply --version 1", "key import --yes "+accessKey+" "+secretKey, "key allow --create-bucket "+accessKey)
	for _, step := range steps {
		if _, err := s.command("", append([]string{"-c", s.path("0.toml")}, strings.Fields(step)...)...); err != nil {
			return err
		}
	}
	return nil
}

// startSeaweedFS starts a master, three volume servers with three replicas, a gateway, and one
// filer, which holds the only copy of the object names. Version 4.18 does not fsync the volumes for
// S3 puts, even when it is configured to.
func startSeaweedFS(s *server) error {
	port := func(flag string, i int) string { return fmt.Sprintf("-%s=%d", flag, s.port+i) }
	role := func(name string, i int, args ...string) error {
		return s.spawn([]string{"AWS_ACCESS_KEY_ID=" + accessKey, "AWS_SECRET_ACCESS_KEY=" + secretKey},
			append([]string{"-logdir=" + s.dir, name, "-ip.bind=127.0.0.1", port("port", i), port("port.grpc", i+1)}, args...)...)
	}
	master := fmt.Sprintf("-master=%s.%d", s.addr(2), s.port+3)
	filer := fmt.Sprintf("-filer=%s.%d", s.addr(4), s.port+5)
	const ip = "-ip=127.0.0.1"
	err := role("master", 2, ip, "-mdir="+s.dir, "-peers=none", "-defaultReplication=002", "-volumeSizeLimitMB=1024")
	for i := range nodes {
		dir := s.path("volume%d", i)
		err = errors.Join(err, os.Mkdir(dir, 0o700), role("volume", 6+2*i, ip, master, "-dir="+dir, "-max=32"))
	}
	err = errors.Join(err, role("filer", 4, ip, master, "-defaultStoreDir="+s.dir), role("s3", 0, filer, "-port.iceberg=0"))
	if err != nil {
		return err
	}
	return eventually(func() error {
		out, err := s.command("fs.configure -locationPrefix=/buckets/ -fsync -apply\n", "shell", master, filer)
		if err == nil && !strings.Contains(out, `"fsync"`) { // the shell exits with 0 even if its command fails
			err = fmt.Errorf("fs.configure has not switched fsync on: %s", out)
		}
		return err
	})
}
