package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/probe"
	"github.com/foci-store/foci/test/process"
)

// TestGrowingGuide runs the guide that grows a cluster from one machine to three. It destroys the first
// node at the point where the guide says that the node is lost.
func TestGrowingGuide(t *testing.T) {
	t.Parallel()
	const a, b, c, d = 0, 1, 2, 3
	g := &growingGuide{t: t, dir: t.TempDir(), home: t.TempDir(), port: testports.Reserve(t, 2*guideMachines)}
	grow, replace, _ := strings.Cut(g.page(), "### Replace a lost group")
	nodes := process.CodeBlocks(grow, "toml")[0]
	must(t, os.WriteFile(filepath.Join(g.dir, "nodes.toml"), []byte(nodes), 0o600))

	g.follow(grow)
	g.awaitKeepers("a", "b", "c")
	g.nodes[a].Kill()
	must(t, os.RemoveAll(filepath.Join(g.dir, "data-a")))
	g.readByS3(b, "docs/hello.txt", "hello\n")

	g.follow(replace)
	g.awaitKeepers("b", "c", "d")
	g.nodes[c].Kill()
	g.readByS3(d, "docs/hello.txt", "hello\n")
	g.readByS3(d, "docs/note.txt", "still here\n")
}

const guideMachines = 4

// growingGuide runs all machines of the guide in one directory.
type growingGuide struct {
	t         *testing.T
	dir, home string
	port      int // port is the first node's port. The S3 ports follow the nodes' ports.
	nodes     []*process.Server
}

// page returns the manual's section on manual placement, with loopback addresses.
func (g *growingGuide) page() string {
	text, err := os.ReadFile("../../docs/manual/cluster.md")
	must(g.t, err)
	_, page, found := strings.Cut(string(text), "\n## Manual placement\n")
	if !found {
		g.t.Fatal("the page has no section on manual placement")
	}
	for i := range guideMachines {
		host := fmt.Sprint("10.0.0.", 17+i)
		page = strings.NewReplacer(host+":1025", fmt.Sprint("127.0.0.1:", g.port+i), host+":9000", g.s3(i)).Replace(page)
	}
	if strings.Contains(page, "10.0.0.") {
		g.t.Fatal("the guide has an address that the test does not replace")
	}
	return page
}

func (g *growingGuide) s3(machine int) string {
	return fmt.Sprint("127.0.0.1:", g.port+guideMachines+machine)
}

// follow runs the commands in a part of the guide and compares their output.
func (g *growingGuide) follow(text string) {
	for _, step := range guideSteps(text) {
		if strings.HasPrefix(step.command, "foci serve ") {
			node, err := process.Start(readerShell(g.dir, g.home, "exec "+step.command+" --json"), g.t.Output(), patience)
			must(g.t, err)
			g.t.Cleanup(node.Kill)
			g.nodes = append(g.nodes, node)
			continue
		}
		got := g.run(step.command)
		g.t.Logf("$ %s\n%s", step.command, got)
		if !step.matches(got) {
			g.t.Errorf("the guide shows:\n%s", step.output)
		}
	}
}

func (g *growingGuide) run(command string) (out []byte) {
	err := testwait.Return(g.t, patience, command, func() (err error) {
		out, err = readerShell(g.dir, g.home, command).CombinedOutput()
		return err
	})
	if err != nil {
		g.t.Fatalf("$ %s\n%s%v", command, out, err)
	}
	return out
}

// awaitKeepers waits until the given nodes are the only nodes, and all of them vote as keepers.
func (g *growingGuide) awaitKeepers(want ...string) {
	took := testwait.Until(g.t, patience, fmt.Sprint("the keepers are ", want), func() error {
		var l topology.LayoutStatus
		must(g.t, json.Unmarshal(g.run("foci layout show --json"), &l))
		var voting []string
		for _, k := range l.Keepers {
			if k.Up && k.Joined {
				voting = append(voting, k.Name)
			}
		}
		if slices.Sort(voting); !slices.Equal(voting, want) || len(l.Nodes) != len(want) {
			return fmt.Errorf("%d nodes with the keepers %+v", len(l.Nodes), l.Keepers)
		}
		return nil
	})
	g.t.Logf("the keepers were %v after %v", want, took)
}

// readByS3 reads an object from a machine as the guide's S3 user.
func (g *growingGuide) readByS3(machine int, name, want string) {
	var alice probe.S3User
	must(g.t, json.Unmarshal(g.run("cat alice.json"), &alice))
	if got, _, err := alice.Call(g.t.Context(), "GET", "http://"+g.s3(machine)+"/"+name, nil); err != nil || string(got) != want {
		g.t.Fatalf("%s has %q (%v), want %q", name, got, err, want)
	}
}
