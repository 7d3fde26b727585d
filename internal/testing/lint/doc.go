// Package lint enforces the structure of this repository: allowed imports, which packages may use files and sockets,
// which tests may run a cluster in real time, which kinds of files are tracked, that documents name things that
// exist, and that the manual and the public API stay short. Run it as a test:
//
//	go test ./internal/testing/lint
//
// Every rule is a function from a [Module] to its [Finding]s. Each rule is tested against a
// tiny module that violates it, so a rule that stops detecting violations is noticed.
package lint

import "fmt"

// Finding is one place where a rule is broken.
type Finding struct {
	File string // relative to the module's root; may be empty
	Line int    // 0 = the whole file
	Msg  string // the problem and how to fix it
}

// String formats the finding as file:line: message, like a compiler error.
func (f Finding) String() string {
	switch {
	case f.File == "":
		return f.Msg
	case f.Line == 0:
		return fmt.Sprintf("%s: %s", f.File, f.Msg)
	}
	return fmt.Sprintf("%s:%d: %s", f.File, f.Line, f.Msg)
}

// A Rule is a check that runs on a complete module.
type Rule struct {
	Name  string
	Check func(*Module) []Finding
}

// Rules are all rules, in the order in which they are reported.
var Rules = []Rule{
	{"layers", Layers},
	{"folder order", FolderOrder},
	{"machines are pure", PureMachines},
	{"package comments", PackageComments},
	{"names", Names},
	{"known kinds of files", KnownKinds},
	{"files and sockets", Outside},
	{"simulated time", SimulatedTime},
	{"error texts", ErrorTexts},
	{"architecture symbols", ArchitectureSymbols},
	{"contributing symbols", ContributingSymbols},
	{"dependencies have reasons", DependencyReasons},
	{"promises have tests", PromisesHaveTests},
	{"public types", PublicAPI},
	{"size of the client", ClientSize},
	{"light clients", LightClients},
	{"links in the docs", DocLinks},
	{"size of the manual", ManualSize},
	{"the manual links to no ADR", ManualLinks},
	{"words", Words},
}
