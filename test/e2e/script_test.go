package e2e

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// TestScripts runs the sessions in testdata. Beside testscript's own commands
// they have:
//
//	foci …           runs foci; ! foci wants it to fail
//	up [flags]       starts three nodes in $WORK/cluster, waits until they are ready, and sets FOCI_REMOTE, and S3 to
//	                 the address at which they serve S3. The arguments one-node and no-key make every
//	                 command cheaper, for a script that needs no replication or no credentials; FOCI_FULL=1 ignores them
//	down             stops them; up starts them again
//	crash NODE       ends a node with SIGKILL
//	serve NODE       starts a killed node again
//	said TEXT        wants that the nodes have written what matches a regular expression
//	removed NODE     waits until a node has stored a layout that does not list it
//	hangup NODE      sends SIGHUP to a node
//	join NAME [SETTING]  starts a new node, which is in no layout, and sets $NAME to its host:port
//	fill, whole      store many objects, and get them all
//	backend NAME DIR sets $NAME to the id of the backend in that directory
//	remember NAME    sets $NAME to what the last command printed
//	exits N foci …   runs foci and wants that exit status
//	goldenup FILE    does the same for foci up, until it is ready
//	soon TEXT foci … runs foci until what it prints matches a regular expression
//	golden FILE foci … runs foci with $COLUMNS, to which each line must fit, and compares what it prints with a
//	                 file, in which spaces are one and what differs from run to run is a word like TIME
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir: "testdata",
		Setup: func(env *testscript.Env) error {
			env.Values[clusterKey{}] = new(*cluster)
			env.Setenv("XDG_CONFIG_HOME", configHome)
			env.Setenv("FOCI", binary) // for commands that a command runs
			env.Vars = append(env.Vars, commandGOGC)
			env.Setenv("LIMIT_TIME", testmain.Size("0", "10ms")) // Measuring the limits in "foci bench all" moves gigabytes, and 0 skips that step.
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"up":       positive(scriptUp),
			"down":     positive(func(ts *testscript.TestScript, _ []string) { scriptCluster(ts).stop() }),
			"crash":    positive(func(ts *testscript.TestScript, args []string) { ts.Check(scriptCluster(ts).kill(only(ts, args))) }),
			"serve":    positive(func(ts *testscript.TestScript, args []string) { ts.Check(scriptCluster(ts).serve(only(ts, args))) }),
			"exits":    positive(scriptExits),
			"soon":     positive(scriptSoon),
			"golden":   positive(scriptGolden),
			"goldenup": positive(scriptGoldenUp),
			"removed":  positive(scriptRemoved),
			"said":     positive(scriptSaid),
			"hangup": positive(func(ts *testscript.TestScript, args []string) {
				ts.Check(scriptCluster(ts).signal(only(ts, args), syscall.SIGHUP))
			}),
			"remember": positive(func(ts *testscript.TestScript, args []string) {
				ts.Setenv(only(ts, args), strings.TrimSpace(ts.ReadFile("stdout")))
			}),
			"join":    positive(scriptJoin),
			"fill":    positive(scriptFill),
			"whole":   positive(scriptWhole),
			"backend": positive(scriptBackend),
			"foci":    scriptFoci,
		},
	})
}

// clusterKey is where a script keeps its cluster, as a **cluster.
type clusterKey struct{}

func scriptCluster(ts *testscript.TestScript) *cluster {
	c := *ts.Value(clusterKey{}).(**cluster)
	if c == nil {
		ts.Fatalf("no cluster: begin with up")
	}
	return c
}

func scriptUp(ts *testscript.TestScript, args []string) {
	kept := ts.Value(clusterKey{}).(**cluster)
	if *kept == nil {
		nodes, flags := clusterShape(args)
		c, err := newCluster(ts.MkAbs("cluster"), nodes, flags...)
		ts.Check(err)
		c.home = ts.Getenv("XDG_CONFIG_HOME")
		ts.Setenv("FOCI_REMOTE", strings.Join(c.remotes(), ","))
		ts.Setenv("PORT", strconv.Itoa(c.port))
		ts.Setenv("S3", c.s3)
		ts.Defer(c.stop)
		*kept = c
	}
	ts.Check((*kept).start())
}

// clusterShape converts the arguments of the command up into a number of nodes and the flags of foci up.
func clusterShape(args []string) (nodes int, flags []string) {
	nodes = 3
	for _, arg := range args {
		switch arg {
		case "one-node":
			nodes = testmain.Size(1, nodes)
		case "no-key":
			flags = append(flags, testmain.Size([]string{"--insecure"}, nil)...)
		default:
			flags = append(flags, arg)
		}
	}
	return nodes, flags
}

func scriptFoci(ts *testscript.TestScript, neg bool, args []string) {
	err := ts.Exec(binary, args...)
	if neg && err == nil {
		ts.Fatalf("foci succeeded")
	}
	if !neg {
		ts.Check(err)
	}
}

func scriptExits(ts *testscript.TestScript, args []string) {
	if len(args) < 2 || args[1] != "foci" {
		ts.Fatalf("want: exits N foci …")
	}
	err := ts.Exec(binary, args[2:]...)
	var failed *exec.ExitError
	got := 0
	switch {
	case errors.As(err, &failed):
		got = failed.ExitCode()
	case err != nil:
		ts.Fatalf("%v", err)
	}
	if strconv.Itoa(got) != args[0] {
		ts.Fatalf("exit status %d, want %s", got, args[0])
	}
}

func scriptSoon(ts *testscript.TestScript, args []string) {
	if len(args) < 3 || args[1] != "foci" {
		ts.Fatalf("want: soon TEXT foci …")
	}
	want, err := regexp.Compile(args[0])
	ts.Check(err)
	testwait.Until(scriptTest{ts: ts}, patience, args[0], func() error {
		err := ts.Exec(binary, args[2:]...)
		if text := ts.ReadFile("stdout"); !want.MatchString(text) {
			return fmt.Errorf("foci printed %q, %w", text, err)
		}
		return nil
	})
}

func scriptSaid(ts *testscript.TestScript, args []string) {
	want, err := regexp.Compile(only(ts, args))
	ts.Check(err)
	testwait.True(scriptTest{ts: ts}, patience, "the nodes say "+want.String(), func() bool {
		return want.MatchString(scriptCluster(ts).stderr.String())
	})
}

func scriptRemoved(ts *testscript.TestScript, args []string) {
	name := only(ts, args)
	testwait.True(scriptTest{ts: ts}, patience, name+" stores its removal", func() bool {
		stored, err := layout.Parse([]byte(ts.ReadFile("cluster/" + name + "/layout.json")))
		ts.Check(err)
		return !slices.ContainsFunc(stored.Nodes, func(n layout.Node) bool { return n.Name == name })
	})
}

// scriptTest lets a script wait as tests do.
type scriptTest struct {
	testing.TB
	ts *testscript.TestScript
}

func (scriptTest) Helper()                          {}
func (s scriptTest) Fatalf(format string, a ...any) { s.ts.Fatalf(format, a...) }

// positive refuses negation, which none of these commands has a meaning for.
func positive(do func(*testscript.TestScript, []string)) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		if neg {
			ts.Fatalf("this command cannot be negated")
		}
		do(ts, args)
	}
}

func only(ts *testscript.TestScript, args []string) string {
	if len(args) != 1 {
		ts.Fatalf("want one name")
	}
	return args[0]
}
