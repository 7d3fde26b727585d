package clitest

import (
	"maps"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci/internal/testing/testmain"
)

// ConfigDirVariables lists the variables that locate the user's contexts on the supported platforms.
var ConfigDirVariables = []string{"HOME", "XDG_CONFIG_HOME", "AppData"}

var (
	mu sync.Mutex
	// environments maps a test's name to the variables that the test has set. It is nil until Main runs.
	environments map[string]map[string]string
)

// Main runs the tests of a package, and hides the user's contexts from their commands. Call Main in TestMain.
func Main(m *testing.M) {
	dir, err := os.MkdirTemp("", "clitest")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	for _, name := range ConfigDirVariables {
		if err := os.Setenv(name, dir); err != nil {
			panic(err)
		}
	}
	environments = map[string]map[string]string{}
	testmain.Parallel()
	collectLessOften()
	m.Run()
}

// collectLessOften trades memory for CPU time, because each command leaves a whole tree of commands as garbage. The
// variable GOGC applies to child processes too, and stops foci serve from tuning the garbage collector itself.
func collectLessOften() {
	const percent = 400
	if testmain.Race { // The race detector multiplies the memory use.
		return
	}
	debug.SetGCPercent(percent)
	if err := os.Setenv("GOGC", strconv.Itoa(percent)); err != nil {
		panic(err)
	}
}

// Setenv sets a variable of [command.App.Env] for the commands of a test and of its subtests. Unlike t.Setenv, it
// works in a parallel test.
func Setenv(t *testing.T, name, value string) {
	t.Helper()
	env := Env(t)
	env[name] = value
	mu.Lock()
	defer mu.Unlock()
	environments[t.Name()] = env
	t.Cleanup(func() {
		mu.Lock()
		defer mu.Unlock()
		delete(environments, t.Name())
	})
}

// Env returns a copy of the test's environment. Of the variables of the process, it includes only [ConfigDirVariables].
func Env(t *testing.T) map[string]string {
	t.Helper()
	mu.Lock()
	defer mu.Unlock()
	if environments == nil {
		t.Fatal("the commands would use the user's contexts: call clitest.Main in TestMain")
	}
	// A subtest without an environment uses the environment of its nearest ancestor.
	for name := t.Name(); name != ""; name = name[:max(strings.LastIndexByte(name, '/'), 0)] {
		if env, ok := environments[name]; ok {
			return maps.Clone(env)
		}
	}
	env := map[string]string{}
	for _, name := range ConfigDirVariables {
		env[name] = os.Getenv(name)
	}
	return env
}
