package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// diskStore is a system whose node i keeps its data on a modelled disk, in the directory drive{i}/data.
type diskStore interface {
	// create configures and starts a new cluster.
	create(s *server) error
	// restart starts the stopped nodes again.
	restart(s *server) error
	// ready returns nil if node i serves requests.
	ready(ctx context.Context, s *server, i int) error
	// rebuilder is called before the disk of node i is erased. It returns a function that rebuilds that disk and waits
	// until the rebuild has finished. The function is nil if the system cannot rebuild the disk.
	rebuilder(s *server, i int) (func(context.Context) error, error)
}

// diskSystem describes a system for -disks.
type diskSystem struct {
	title, binary string
	nodes         int
	store         diskStore
}

// diskSystemNamed returns the system for a name from the -systems flag. The path of the Foci binary is left empty.
func diskSystemNamed(name string, ssd bool) (diskSystem, error) {
	index, metadata := "", ""
	if ssd {
		index, metadata = ", index on an SSD", ", metadata on an SSD"
	}
	switch name {
	case "foci":
		return diskSystem{"Foci" + index, "", nodes, fociOnDisks{nodes, ssd}}, nil
	case "foci-4+2":
		return diskSystem{"Foci 4+2" + index, "", codedNodes, fociOnDisks{codedNodes, ssd}}, nil
	case "minio":
		return diskSystem{"MinIO 2+1", "minio", nodes, minioOnDisks{nodes}}, nil
	case "minio-4+2":
		return diskSystem{"MinIO 4+2", "minio", codedNodes, minioOnDisks{codedNodes}}, nil
	case "garage":
		return diskSystem{"Garage" + metadata, "garage", nodes, garageOnDisks{ssd}}, nil
	}
	return diskSystem{}, fmt.Errorf("-systems has the unknown system %q: use foci, foci-4+2, minio, minio-4+2 or garage", name)
}

// fociOnDisks has one group for each node. With six nodes, the bucket has the code 4+2. The first reserved port
// serves S3, and each node has two of the following ports.
type fociOnDisks struct {
	nodes int
	ssd   bool
}

func (fociOnDisks) meshAddr(s *server, i int) string    { return s.addr(1 + 2*i) }
func (fociOnDisks) metricsAddr(s *server, i int) string { return s.addr(2 + 2*i) }

// admin returns the arguments of a command that administers the cluster.
func (f fociOnDisks) admin(s *server, args ...string) []string {
	return append(args, "--remote", f.meshAddr(s, 0)+":2", "--credential", s.path("admin.credential"))
}

func (f fociOnDisks) create(s *server) error {
	if err := os.Setenv("XDG_CONFIG_HOME", s.path("config")); err != nil { // Ignore the user's CLI contexts.
		return err
	}
	list := "cluster = \"foci\"\n"
	for i := range f.nodes {
		list += fmt.Sprintf("[[node]]\nname = \"n%d\"\naddr = [\"%s:2-0\"]\n[[node.backend]]\ngroup = %d\ndir = %q\n", i, f.meshAddr(s, i), i+1, s.dataDir(i))
	}
	if _, err := s.command(list, "init", "--nodes", "-", "--out", s.path("layout.json")); err != nil {
		return err
	}
	for i := range f.nodes {
		if err := f.configure(s, i); err != nil {
			return err
		}
	}
	if err := f.restart(s); err != nil {
		return err
	}
	if f.nodes == codedNodes {
		if _, err := s.command("", f.admin(s, "bucket", "create", bucket, "--groups", "1,2,3,4,5,6", "--erasure", "4+2")...); err != nil {
			return err
		}
	}
	return s.useKeysFrom("access-key", "derive", "bench", "--rights", "*=rw", "--key", s.path("cluster.key"), "--json")
}

// configure creates the directory of node i, which is not on a modelled disk.
func (f fociOnDisks) configure(s *server, i int) error {
	config := fmt.Sprintf("name = \"n%d\"\nkey = %q\nmetrics = %q\n", i, s.path("cluster.key"), f.metricsAddr(s, i))
	if i == 0 {
		config += fmt.Sprintf("[s3]\nlisten = %q\n", s.addr(0))
	}
	if f.ssd {
		config += fmt.Sprintf("[disk]\nindex_dir = %q\n", s.path("index%d", i))
	}
	layout, err := os.ReadFile(s.path("layout.json"))
	return errors.Join(
		err,
		os.Mkdir(s.path("node%d", i), 0o700),
		os.Mkdir(s.path("index%d", i), 0o700),
		os.WriteFile(s.path("node%d/layout.json", i), layout, 0o600),
		os.WriteFile(s.path("node%d/foci.toml", i), []byte(config), 0o600),
	)
}

func (f fociOnDisks) restart(s *server) (err error) {
	for i := range f.nodes {
		err = errors.Join(err, s.spawn(nil, "serve", "--config", s.path("node%d/foci.toml", i)))
	}
	return err
}

func (f fociOnDisks) ready(ctx context.Context, s *server, i int) error {
	return respondsOK(ctx, "http://"+f.metricsAddr(s, i)+"/readyz")
}

func (f fociOnDisks) rebuilder(s *server, i int) (func(context.Context) error, error) {
	var identity struct{ Backend string }
	text, err := os.ReadFile(filepath.Join(s.dataDir(i), "backend.json"))
	if err == nil {
		err = json.Unmarshal(text, &identity)
	}
	return func(ctx context.Context) error {
		if err := eventually(func() error { return respondsOK(ctx, "http://"+f.metricsAddr(s, i)+"/healthz") }); err != nil {
			return err
		}
		c := exec.CommandContext(ctx, s.binary, f.admin(s, "backend", "refill", identity.Backend, "--yes", "--wait")...)
		if out, err := c.CombinedOutput(); err != nil {
			return fmt.Errorf("%v: %w: %s", c, err, out)
		}
		return nil
	}, err
}

// minioOnDisks has one parity shard for every three nodes.
type minioOnDisks struct{ nodes int }

func (m minioOnDisks) create(s *server) error { return m.restart(s) }

func (m minioOnDisks) restart(s *server) error {
	return s.spawnMinIO(m.nodes, m.nodes, fmt.Sprint("MINIO_STORAGE_CLASS_STANDARD=EC:", m.nodes/3))
}

func (minioOnDisks) ready(ctx context.Context, s *server, i int) error {
	return respondsOK(ctx, "http://"+s.addr(i)+"/minio/health/cluster")
}

// rebuilder only waits, because MinIO heals a blank disk without a command.
func (minioOnDisks) rebuilder(s *server, i int) (func(context.Context) error, error) {
	files, err := filesBelow(filepath.Join(s.dataDir(i), bucket))
	return func(ctx context.Context) error { return awaitFiles(ctx, files) }, err
}

type garageOnDisks struct{ ssd bool }

func (g garageOnDisks) create(s *server) error {
	if g.ssd {
		return startGarage(s)
	}
	return s.startGarageWith("drive%d/meta")
}

func (garageOnDisks) restart(s *server) (err error) {
	for i := range nodes {
		err = errors.Join(err, s.spawnGarage(i))
	}
	return err
}

func (garageOnDisks) ready(_ context.Context, s *server, i int) error {
	_, err := runTool(s.binary, "-c", s.path("%d.toml", i), "bucket", "list")
	return err
}

// rebuilder works only if Garage's metadata is on another disk, because Garage treats a node that has lost its metadata
// as a new node.
func (g garageOnDisks) rebuilder(s *server, i int) (func(context.Context) error, error) {
	if !g.ssd {
		return nil, nil
	}
	files, err := filesBelow(s.dataDir(i))
	return func(ctx context.Context) error {
		if _, err := s.command("", "-c", s.path("%d.toml", i), "repair", "--yes", "blocks"); err != nil {
			return err
		}
		return awaitFiles(ctx, files)
	}, errors.Join(err, os.Remove(s.path("meta%d/data_layout", i))) // With this file, Garage refuses a blank disk.
}

func respondsOK(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	return nil
}

// filesBelow returns the size of each file below dir, except for temporary files.
func filesBelow(dir string) (map[string]int64, error) {
	files := map[string]int64{}
	return files, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil && d.Type().IsRegular() && !strings.Contains(d.Name(), ".tmp") {
			info, err = d.Info()
		}
		if info != nil {
			files[path] = info.Size()
		}
		if errors.Is(err, fs.ErrNotExist) { // The system has removed the file during the walk.
			return nil
		}
		return err
	})
}

// awaitFiles waits until all the files exist.
func awaitFiles(ctx context.Context, files map[string]int64) error {
	for path := range files {
		for _, err := os.Stat(path); err != nil; _, err = os.Stat(path) {
			if err := pause(ctx, pollEvery); err != nil {
				return err
			}
		}
	}
	return nil
}
