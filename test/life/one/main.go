// Command one records which code a single operation executes. It runs three nodes and a client
// in one process and must be built with -cover. It clears the coverage counters before each
// operation and writes them to a separate folder afterward. Tests read the counters with go
// tool covdata.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"runtime/coverage"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testports"
)

const groups = 3

var (
	out  = flag.String("out", "", "the folder for counters, one folder below it for each operation")
	runs = flag.Int("runs", 10, "how many times each operation runs")
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	dir, err := os.MkdirTemp("", "life")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	nodes, remotes, err := start(dir)
	defer func() {
		for _, n := range nodes {
			_ = n.Close()
		}
	}()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := client.Dial(ctx, client.Config{Remotes: remotes})
	if err != nil {
		return err
	}
	defer c.Close()
	return measure(ctx, c.Session(client.SessionOptions{}))
}

// start runs a node for each group.
func start(dir string) (nodes []*node.Node, remotes []string, err error) {
	port, release, err := testports.Find(groups)
	if err != nil {
		return nil, nil, err
	}
	defer release()
	plan := &layout.Plan{Cluster: "life"}
	for i := range groups {
		a, err := route.ParseAddress(fmt.Sprintf("127.0.0.1:%d:2-0", port+i))
		if err != nil {
			return nil, nil, err
		}
		remotes = append(remotes, a.Remote().String())
		plan.Nodes = append(plan.Nodes, layout.PlanNode{
			Name: fmt.Sprintf("n%d", i+1), Addrs: []route.Address{a},
			Backends: []layout.PlanBackend{{Group: foci.Group(i + 1)}},
		})
	}
	l, err := layout.Init(plan, rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	for _, p := range plan.Nodes {
		// With fsyncs on a busy disk, every put would overlap a heartbeat, whose code would count as part of the put.
		n, err := node.New(node.Config{Cluster: plan.Cluster, Name: p.Name, Dir: filepath.Join(dir, p.Name), Layout: l, Role: foci.RoleData, FS: storetest.Unsynced(vfs.OS())})
		if err != nil {
			return nodes, nil, err
		}
		nodes = append(nodes, n)
	}
	return nodes, remotes, nil
}

// settled is the pause before and after an operation, so that the last replica's response is
// attributed to that operation.
const settled = 30 * time.Millisecond

func measure(ctx context.Context, s *client.Session) error {
	for i := range *runs + 1 { // the first run only opens channels
		name := foci.Name{Bucket: "life", Key: fmt.Sprintf("key %d", i)}
		content := bytes.NewReader([]byte("content"))
		if err := counted("put", i, func() error {
			_, err := s.Put(ctx, name, content, content.Size(), client.PutOptions{})
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// counted writes the coverage of op to the folder name-i. It skips the warm-up run, i == 0.
func counted(name string, i int, op func() error) error {
	time.Sleep(settled)
	if err := coverage.ClearCounters(); err != nil {
		return err
	}
	if err := op(); err != nil {
		return err
	}
	time.Sleep(settled)
	if i == 0 {
		return nil
	}
	dir := filepath.Join(*out, fmt.Sprintf("%s-%d", name, i))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	// Write the counters first, because background work keeps incrementing them until they are written.
	if err := coverage.WriteCountersDir(dir); err != nil {
		return err
	}
	return coverage.WriteMetaDir(dir)
}
